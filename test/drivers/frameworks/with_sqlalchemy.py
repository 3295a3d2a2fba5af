"""Places orders with SQLAlchemy's ORM, and never retries."""
from sqlalchemy import BigInteger, Column, DateTime, FetchedValue, ForeignKey, Integer, Text, create_engine, select
from sqlalchemy.dialects.postgresql import UUID
from sqlalchemy.exc import IntegrityError, SQLAlchemyError
from sqlalchemy.orm import declarative_base, relationship, sessionmaker

import worker

Base = declarative_base()
Session = sessionmaker(create_engine("postgresql+psycopg2://"))


class Account(Base):
    __tablename__ = "accounts"
    id = Column(BigInteger, primary_key=True)
    name = Column(Text)
    placed = Column(Integer)


class Order(Base):
    __tablename__ = "orders"
    __mapper_args__ = {"eager_defaults": True}
    id = Column(BigInteger, primary_key=True)
    account_id = Column(ForeignKey("accounts.id"))
    label = Column(Text)
    number = Column(Integer)
    token = Column(UUID(as_uuid=True), server_default=FetchedValue())
    created_at = Column(DateTime(timezone=True), server_default=FetchedValue())
    items = relationship("Item")


class Item(Base):
    __tablename__ = "items"
    id = Column(BigInteger, primary_key=True)
    order_id = Column(ForeignKey("orders.id"))
    quantity = Column(Integer)


def place_order(label: str) -> str:
    with Session.begin() as session:
        account = session.scalars(select(Account).filter_by(name=worker.NAME).with_for_update()).one()
        account.placed += 1
        items = [Item(quantity=quantity) for quantity in (1, 2)]
        order = Order(account_id=account.id, label=label, number=account.placed, items=items)
        session.add(order)
        session.flush()
        seen = (order.id, order.number, order.token, order.created_at)
        item_ids = [item.id for item in items]
        worker.think()
        for quantity in (0, 3):
            try:
                with session.begin_nested():
                    item = Item(order_id=order.id, quantity=quantity)
                    session.add(item)
                    session.flush()
                    item_ids.append(item.id)
                    worker.hold_if_asked()
            except IntegrityError:
                if quantity > 0:
                    raise
        worker.think()
        return worker.describe(*seen, item_ids)


worker.run(place_order, SQLAlchemyError)

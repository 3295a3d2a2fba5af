-- An order-entry workload with the tables and the mix of transactions of TPC-C, for one small warehouse.
-- It is not the TPC-C benchmark: the inputs are uniform, and there is one client.

CREATE TABLE warehouse (w int PRIMARY KEY, ytd numeric(12, 2), tax numeric(4, 4), name text, address char(70));
CREATE TABLE district (w int, d int, ytd numeric(12, 2), tax numeric(4, 4), next_o int, name text, address char(70),
	PRIMARY KEY (w, d));
CREATE TABLE customer (w int, d int, c int, discount numeric(4, 4), balance numeric(12, 2), payments int,
	deliveries int, last text, address char(100), data text, PRIMARY KEY (w, d, c));
CREATE INDEX ON customer (w, d, last);
CREATE TABLE history (w int, d int, c int, at timestamp, amount numeric(6, 2), data text);
CREATE TABLE item (i int PRIMARY KEY, price numeric(5, 2), name text, data text);
CREATE TABLE stock (w int, i int, quantity int, ytd int, orders int, info char(240), data text, PRIMARY KEY (w, i));
CREATE TABLE orders (w int, d int, o int, c int, at timestamp, carrier int, lines int, PRIMARY KEY (w, d, o));
CREATE INDEX ON orders (w, d, c, o);
CREATE TABLE new_order (w int, d int, o int, PRIMARY KEY (w, d, o));
CREATE TABLE order_line (w int, d int, o int, line int, i int, delivered timestamp, quantity int,
	amount numeric(6, 2), info char(24), PRIMARY KEY (w, d, o, line));

CREATE PROCEDURE load(items int, customers int) LANGUAGE sql AS $$
	INSERT INTO warehouse VALUES (1, 0, 0.1, 'warehouse', '');
	INSERT INTO district SELECT 1, d, 0, 0.1, customers + 1, 'district', '' FROM generate_series(1, 10) d;
	INSERT INTO customer SELECT 1, d, c, 0.1, 0, 0, 0, 'name' || c / 3, '', repeat('c', 300 + c * 7 % 200)
		FROM generate_series(1, 10) d, generate_series(1, customers) c ORDER BY d, c;
	INSERT INTO item SELECT i, 1 + i % 99, 'item ' || i, repeat('i', 26 + i % 25) FROM generate_series(1, items) i;
	INSERT INTO stock SELECT 1, i, 10 + i % 90, 0, 0, '', repeat('s', 26 + i % 25) FROM generate_series(1, items) i;
	INSERT INTO orders SELECT w, d, c, c, '2025-01-01', CASE WHEN c <= customers * 0.7 THEN 1 END, 10 FROM customer;
	INSERT INTO new_order SELECT w, d, o FROM orders WHERE carrier IS NULL;
	INSERT INTO order_line SELECT w, d, o, line, 1 + (o * 31 + line * 997) % items,
		CASE WHEN carrier = 1 THEN at END, 5, 10, '' FROM orders, generate_series(1, 10) line ORDER BY d, o, line;
$$;

CREATE FUNCTION pick(n int) RETURNS int LANGUAGE plpgsql AS 'BEGIN RETURN 1 + floor(random() * n); END';

CREATE PROCEDURE enter_order(dd int, cc int, items int) LANGUAGE plpgsql AS $$
DECLARE
	n int := 4 + pick(11);
	oo int;
	ii int;
	cost numeric;
	note text;
BEGIN
	PERFORM ROW(discount, last, tax) FROM customer JOIN warehouse USING (w) WHERE w = 1 AND d = dd AND c = cc;
	UPDATE district SET next_o = next_o + 1 WHERE w = 1 AND d = dd RETURNING next_o - 1 INTO oo;
	INSERT INTO orders VALUES (1, dd, oo, cc, '2025-01-02', NULL, n);
	INSERT INTO new_order VALUES (1, dd, oo);
	FOR k IN 1..n LOOP
		ii := pick(items);
		SELECT price INTO cost FROM item WHERE i = ii;
		PERFORM quantity FROM stock WHERE w = 1 AND i = ii FOR UPDATE;
		UPDATE stock SET quantity = quantity + CASE WHEN quantity > 15 THEN -5 ELSE 86 END, ytd = ytd + 5,
			orders = orders + 1 WHERE w = 1 AND i = ii RETURNING left(info, 24) INTO note;
		INSERT INTO order_line VALUES (1, dd, oo, k, ii, NULL, 5, 5 * cost, note);
	END LOOP;
END $$;

CREATE PROCEDURE pay(dd int, cc int) LANGUAGE plpgsql AS $$
BEGIN
	UPDATE warehouse SET ytd = ytd + 10 WHERE w = 1;
	UPDATE district SET ytd = ytd + 10 WHERE w = 1 AND d = dd;
	PERFORM ROW(c, balance) FROM customer WHERE w = 1 AND d = dd AND last = 'name' || cc / 3;
	UPDATE customer SET balance = balance - 10, payments = payments + 1 WHERE w = 1 AND d = dd AND c = cc;
	INSERT INTO history VALUES (1, dd, cc, '2025-01-02', 10, 'warehouse district');
END $$;

CREATE PROCEDURE show_order(dd int, cc int) LANGUAGE plpgsql AS $$
DECLARE
	oo int := (SELECT max(o) FROM orders WHERE w = 1 AND d = dd AND c = cc);
BEGIN
	PERFORM ROW(balance, last) FROM customer WHERE w = 1 AND d = dd AND c = cc;
	PERFORM ROW(i, quantity, amount, delivered) FROM order_line WHERE w = 1 AND d = dd AND o = oo;
END $$;

CREATE PROCEDURE deliver() LANGUAGE plpgsql AS $$
DECLARE
	oo int;
	cc int;
	total numeric;
BEGIN
	FOR dd IN 1..10 LOOP
		SELECT o INTO oo FROM new_order WHERE w = 1 AND d = dd ORDER BY o LIMIT 1;
		DELETE FROM new_order WHERE w = 1 AND d = dd AND o = oo;
		UPDATE orders SET carrier = 2 WHERE w = 1 AND d = dd AND o = oo RETURNING c INTO cc;
		UPDATE order_line SET delivered = '2025-01-03' WHERE w = 1 AND d = dd AND o = oo;
		SELECT sum(amount) INTO total FROM order_line WHERE w = 1 AND d = dd AND o = oo;
		UPDATE customer SET balance = balance + total, deliveries = deliveries + 1 WHERE w = 1 AND d = dd AND c = cc;
	END LOOP;
END $$;

CREATE PROCEDURE check_stock(dd int) LANGUAGE plpgsql AS $$
DECLARE
	oo int := (SELECT next_o FROM district WHERE w = 1 AND d = dd);
BEGIN
	PERFORM count(DISTINCT i) FROM order_line JOIN stock s USING (w, i)
		WHERE w = 1 AND d = dd AND o >= oo - 20 AND o < oo AND s.quantity < 15;
END $$;

-- Every 100 consecutive numbers give the exact mix.
CREATE PROCEDURE transact(number int, items int, customers int) LANGUAGE plpgsql AS $$
DECLARE
	kind int := number * 37 % 100;
BEGIN
	CASE
		WHEN kind < 45 THEN CALL enter_order(pick(10), pick(customers), items);
		WHEN kind < 88 THEN CALL pay(pick(10), pick(customers));
		WHEN kind < 92 THEN CALL show_order(pick(10), pick(customers));
		WHEN kind < 96 THEN CALL deliver();
		ELSE CALL check_stock(pick(10));
	END CASE;
END $$;

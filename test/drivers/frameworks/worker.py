"""The loop that the Python applications share. QuantaFrameworks.pm describes the arguments and the output."""
import itertools
import os
import random
import sys
import time
from datetime import datetime, timezone
from pathlib import Path
from typing import Callable, Iterable, Optional
from uuid import UUID

NAME = sys.argv[1]
CONTROL = Path(sys.argv[2])
PAUSE = float(os.environ.get("WORKER_PAUSE", 0))


def think() -> None:
    time.sleep(random.uniform(0, 0.02))


def hold_if_asked() -> None:
    """Keeps the transaction open for as long as the file "hold" exists."""
    if (CONTROL / "hold").exists():
        (CONTROL / f"{NAME}.held").touch()
    while (CONTROL / "hold").exists():
        time.sleep(0.02)


def describe(order_id: int, number: int, token: UUID, created_at: datetime, item_ids: Iterable[int]) -> str:
    created = created_at.astimezone(timezone.utc).strftime("%Y-%m-%dT%H:%M:%S.%f")
    return " ".join(map(str, [order_id, number, token, created, *sorted(item_ids)]))


def sqlstates(error: Optional[BaseException]) -> str:
    """A framework wraps the driver's error, and can meet further errors while it rolls back."""
    found = set()
    while error is not None:
        found.add(getattr(error, "pgcode", None) or getattr(error, "sqlstate", None))
        error = error.__cause__ or error.__context__
    return "+".join(sorted(filter(None, found))) or "none"


def run(place_order: Callable[[str], str], database_error: type[Exception], after_error: Callable[[], None] = lambda: None) -> None:
    for attempt in itertools.count(1):
        if (CONTROL / "stop").exists():
            return
        label = f"{NAME}/{attempt}"
        began = time.time()
        try:
            outcome, detail = "ok", place_order(label)
        except database_error as error:
            outcome, detail = sqlstates(error), " ".join(str(error).split())
            after_error()
        print(label, began, time.time(), outcome, detail, sep="\t", flush=True)
        think()
        time.sleep(PAUSE)

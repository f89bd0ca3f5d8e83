"""Add 1 to a shared counter 50 times. No addition is lost, however many agents do this at once."""

import foxmq
from arguments import connect


def add_one(values: foxmq.Values) -> foxmq.Writes:
    return {"counter": str(int(values["counter"] or 0) + 1)}


with connect() as client:
    for _ in range(50):
        written = client.transact(["counter"], add_one)
        print("the counter is", int(written["counter"]))

"""Bid for a lot, and judge it when it shuts. Every agent learns the same winner, also one that comes late."""

import re
import sys

import foxmq
from arguments import connect, name

PRICE = re.compile("[0-9]{1,15}")


def judge(lot: foxmq.Watch) -> str:
    """Wait until the lot is shut, and return who made the highest bid before that."""
    winner, best = "none", 0
    for value in lot:  # in the cluster's order, so the earlier of two equal bids wins
        if value.topic == "lot/7/state" and value.text == "shut":
            break
        if value.topic.startswith("lot/7/bid/") and PRICE.fullmatch(value.text) and int(value.text) > best:
            winner, best = value.topic.removeprefix("lot/7/bid/"), int(value.text)
    return winner


price = sys.argv[3] if sys.argv[3:] else "10"
if not PRICE.fullmatch(price):
    sys.exit("the bid must be a whole number of at most 15 digits")

with connect() as client:
    state = client.get("lot/7/state")
    if not state:
        sys.exit("lot 7 has not been opened")

    if state.text == "open":
        first = client.first(f"lot/7/bid/{name}", price)
        print(name, "has bid" if first else "has bid before", flush=True)
    else:
        print(name, "is too late", flush=True)

    # The permission "first" lets nobody change a bid, so all judges agree.
    print("the winner is", judge(client.watch("lot/7/#")))

"""The rule of a draw, which draw_seller.py and draw_agent.py share."""

import hashlib
from collections.abc import Iterator

import foxmq

PREFIX = "draw-"  # tells the lots of draws from those of auctions


def lots_that_are(client: foxmq.Client, wanted: str, lot: str = "+") -> Iterator[str]:
    """Yield the name of each draw that is "open" or "shut", now or later."""
    with client.watch(f"lot/{lot}/state") as states:
        for state in states:
            name = state.topic.split("/")[1]
            if name.startswith(PREFIX) and state.text == wanted:
                yield name


def find_winner(client: foxmq.Client, lot: str) -> str | None:
    """Judge a lot that is shut. Of the bids before that, the one whose topic has the lowest SHA-256 wins."""
    values = client.list(f"lot/{lot}/#")
    topics = sorted(values, key=lambda topic: values[topic].position or (0, 0))  # in the cluster's order
    if f"lot/{lot}/state" not in topics:
        return None  # the lot is being deleted
    in_time = topics[:topics.index(f"lot/{lot}/state")]

    # Only the topic counts. A bidder could try many payloads, or many further levels.
    bids = [topic for topic in in_time if topic.rpartition("/")[0] == f"lot/{lot}/bid"]
    if not bids:
        return None

    lowest = min(bids, key=lambda topic: hashlib.sha256(topic.encode()).digest())
    return lowest.rpartition("/")[2]

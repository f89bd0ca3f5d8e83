"""The rule of a draw, which draw_seller.py and draw_agent.py share."""

import hashlib
import itertools

import foxmq


def find_winner(client: foxmq.Client, lot: str) -> str | None:
    """Wait until a lot is shut. Of the bids before that, the one whose topic has the lowest SHA-256 wins."""
    def is_before_shut(value: foxmq.Message) -> bool:
        return value.topic != f"lot/{lot}/state" or value.text != "shut"

    with client.watch(f"lot/{lot}/#") as values:  # in the cluster's order
        topics = [value.topic for value in itertools.takewhile(is_before_shut, values)]

    # Only the topic counts. A bidder could try many payloads, or many further levels.
    bids = [topic for topic in topics if topic.rpartition("/")[0] == f"lot/{lot}/bid"]
    if not bids:
        return None

    lowest = min(bids, key=lambda topic: hashlib.sha256(topic.encode()).digest())
    return lowest.rpartition("/")[2]

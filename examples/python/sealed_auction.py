"""Bid in secret, and reveal the price when the lot is shut. Every agent learns the same winner, also one that comes late."""

import hashlib
import itertools
import re
import secrets
import sys

from arguments import connect, name

LOT = "7"
SEAL, OPEN = f"lot/{LOT}/seal/", f"lot/{LOT}/open/"  # followed by the user
SHUT, END = f"lot/{LOT}/shut", f"lot/{LOT}/end"

PRICE = "[0-9]{1,15}"
OPENING = re.compile(f"({PRICE}) ([0-9a-f]{{32}})")  # the price and the salt


def seal(user: str, price: str, salt: bytes) -> str:
    """Return the hash of a bid. The salt hides the price, and lot and user make a copy worthless."""
    fields = (LOT.encode(), user.encode(), price.encode(), salt)
    return hashlib.sha256(b"".join(len(field).to_bytes(4, "big") + field for field in fields)).hexdigest()


def before(*deadlines: str) -> dict[str, str]:
    """Wait for one of the seller's messages, and return what the lot had before it, in the cluster's order."""
    with client.watch(f"lot/{LOT}/#") as lot:
        in_time = itertools.takewhile(lambda value: value.topic not in deadlines, lot)
        return {value.topic: value.text for value in in_time}


def judge(lot: dict[str, str]) -> str:
    """Return who has opened the highest bid that was sealed in time."""
    winner, best = "none", 0
    for topic, payload in lot.items():  # the earlier seal of two equal bids wins
        if topic == SHUT:
            break
        user = topic.removeprefix(SEAL)
        opening = OPENING.fullmatch(lot.get(OPEN + user, ""))
        if not topic.startswith(SEAL) or not opening:
            continue

        price, salt = opening.groups()
        if payload == seal(user, price, bytes.fromhex(salt)) and int(price) > best:
            winner, best = user, int(price)
    return winner


def bid(price: str) -> str:
    """Seal a bid, open it when the lot is shut, and return what became of it."""
    salt = secrets.token_bytes(16)
    if not client.first(SEAL + name, seal(name, price, salt)):
        return "has bid before"
    print(name, "has sealed", flush=True)

    if SEAL + name not in before(SHUT, END):
        return "is too late"
    client.first(OPEN + name, f"{price} {salt.hex()}")
    return "has opened"


offer = sys.argv[3] if sys.argv[3:] else "10"
if not re.fullmatch(PRICE, offer):
    sys.exit("the bid must be a whole number of at most 15 digits")

with connect() as client:
    print(name, bid(offer), flush=True)
    print("the winner is", judge(before(END)))

#!/usr/bin/env python3
"""Verify FoxMQ receipts offline, as docs/reference/receipts.md describes it.

Prints a line of JSON for each receipt, and exits with 1 if any is invalid. Needs Python 3.11 and the package cryptography.
"""

import argparse
import base64
import hashlib
import json
import sys
import tomllib
from dataclasses import dataclass
from pathlib import Path

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec, utils

P256_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551

Members = list[tuple[int, bytes]]  # number and uncompressed point, by ascending number
Votes = list[tuple[int, bytes]]  # place in such a list, and signature
Facts = dict[str, object]


def require(condition: bool, otherwise: str) -> None:
    if not condition:
        raise ValueError(otherwise)


def sha256(*parts: bytes) -> bytes:
    return hashlib.sha256(b"".join(parts)).digest()


def varint(n: int) -> bytes:
    return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)


def quorum(members: Members) -> int:
    return 2 * len(members) // 3 + 1


class Reader:
    """Reads one field after the other."""

    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def since(self, start: int) -> bytes:
        return self.data[start : self.at]

    def take(self, size: int) -> bytes:
        self.at += size
        require(self.at <= len(self.data), "truncated")
        return self.since(self.at - size)

    def expect(self, text: bytes) -> None:
        require(self.take(len(text)) == text, f"want {text!r}")

    def fixed(self, size: int) -> int:
        return int.from_bytes(self.take(size))

    def number(self, most: int = 2**64 - 1) -> int:
        start, n = self.at, 0
        for shift in range(0, 70, 7):
            byte = self.fixed(1)
            n |= (byte & 127) << shift
            if byte < 128:
                break
        require(n <= most and self.since(start) == varint(n), "malformed number")
        return n

    def block(self) -> bytes:
        return self.take(self.number())

    def text(self) -> str:
        return self.block().decode(errors="replace")

    def path(self) -> list[bytes]:
        return [self.take(32) for _ in range(self.number(64))]

    def votes(self) -> Votes:
        return [(self.number(255), self.take(64)) for _ in range(self.number(256))]


@dataclass
class Book:
    """The members whom the verifier trusts, the number of their list, and the cluster's first list."""

    members: Members
    number: int
    founders: Members


def load_book(path: Path) -> Book:
    table = tomllib.loads(path.read_text(encoding="utf-8-sig"))
    members = []
    for i, entry in enumerate(table["addresses"]):
        key = serialization.load_pem_public_key(entry["key"].encode())
        point = key.public_bytes(serialization.Encoding.X962, serialization.PublicFormat.UncompressedPoint)
        members.append((entry.get("node", i), point))
    if "cluster" not in table:
        return Book(members, 1, members)
    r, founders = Reader(base64.b64decode(table["cluster"]["founding-book"])), []
    r.expect(b"foxmq address book 1\n")
    for i in range(r.fixed(4)):
        founders.append((i, r.take(65)))
        r.take(r.fixed(4))  # the address
    return Book(sorted(members), table["cluster"]["list"], founders)


def climb(node: bytes, position: int, size: int, path: list[bytes]) -> bytes:
    """Returns the root to which an audit path leads from a leaf."""
    require(0 <= position < size, "position outside of the tree")
    siblings, last = path[::-1], size - 1
    while last > 0:
        if position ^ 1 <= last:  # otherwise the node has no sibling at this height
            require(len(siblings) > 0, "path too short")
            node = sha256(b"\1", siblings.pop(), node) if position & 1 else sha256(b"\1", node, siblings.pop())
        position, last = position >> 1, last >> 1
    require(not siblings, "path too long")
    return node


def read_message(r: Reader, detached: bool, given: bytes | None) -> tuple[bytes, Facts]:
    """Returns the message as it is hashed, and what it says."""
    start, flags = r.at, r.number(127)
    require(flags & 7 == 1 and flags >> 3 & 3 < 3, "not a message")
    facts: Facts = {"node": r.number(), "client_id": r.text(), "user": r.text(), "number": r.number(), "topic": r.text()}
    if flags & 64:
        r.number()  # the expiry interval
    envelope = r.since(start)
    r.expect(b"\0")
    salt, properties, payload = r.take(16), r.block(), r.block()
    if detached:
        require(not payload and bool(given), "a detached receipt needs --payload")
        payload = given or b""
    require(given in (None, payload), "the receipt is for another payload")
    facts["payload"] = base64.b64encode(payload).decode()
    return envelope + sha256(salt, varint(len(properties)), properties, payload), facts


def read_leaf(r: Reader, detached: bool, given: bytes | None) -> tuple[bytes, Facts]:
    """Returns the leaf of the message's index, and what it says."""
    start, time, event, _gaps = r.at, r.fixed(8), r.take(8), r.number()
    stamp = r.since(start)
    r.expect(b"\1")
    item, facts = read_message(r, detached, given)
    position, count = r.number(), r.number()
    root = climb(sha256(b"\0", item), position, count, r.path())
    return sha256(b"\0", stamp, varint(count), item if count == 1 else root), facts | {"time_ns": time, "event": event.hex()}


def check_votes(votes: Votes, members: Members, domain: bytes, round_: int, digest: bytes) -> Members:
    """Returns the members that signed."""
    signed, previous = b"foxmq checkpoint vote 1\n" + domain + round_.to_bytes(8) + digest, -1
    for place, signature in votes:
        require(previous < place < len(members), "signers out of order")
        r, s, previous = int.from_bytes(signature[:32]), int.from_bytes(signature[32:]), place
        require(s <= P256_ORDER // 2, "high s")
        key = ec.EllipticCurvePublicKey.from_encoded_point(ec.SECP256R1(), members[place][1])
        try:
            key.verify(utils.encode_dss_signature(r, s), signed, ec.ECDSA(hashes.SHA256()))
        except InvalidSignature:
            raise ValueError(f"invalid signature of member {members[place][0]}") from None
    return [members[place] for place, _ in votes]


def follow_link(r: Reader, old: Members, number: int, book: Book) -> Members:
    """Returns the members of the list with that number, which the old ones must have voted for."""
    domain, start, new = r.take(32), r.at, []
    require(r.number() == number, "lists out of order")
    for _ in range(r.number(256)):
        new.append((r.number(255), r.take(65)))
        r.block()  # the address
    require(new == sorted(new) and len(new) == len(dict(new)) == len({key for _, key in new}), "malformed list")
    encoded, round_, state, digest, votes = r.since(start), r.number(), r.take(32), r.take(32), r.votes()
    require(digest == sha256(b"foxmq change of members\n", domain, round_.to_bytes(8), state, encoded), "altered link")
    enough = quorum(old) if number > book.number else max(1, min(quorum(old), len(old) - 1))
    require(len(check_votes(votes, old, domain, round_, digest)) >= enough, "too few signatures on a link")
    require(number != book.number or new == book.members, "other members than in the address book")
    return new


def verify(receipt: bytes, book: Book, payload: bytes | None = None) -> Facts:
    """Returns what the receipt proves, or raises ValueError."""
    r = Reader(receipt)
    r.expect(b"foxmq receipt 1\n")
    detached, index = r.number(1) == 1, r.number()
    leaf, facts = read_leaf(r, detached, payload)
    path = r.path()
    start, first, last, root, _state = r.at, r.fixed(8), r.fixed(8), r.take(32), r.take(32)
    digest = sha256(b"foxmq stream 1\n", r.since(start))
    require(climb(leaf, index - first, last - first + 1, path) == root, "the message does not match the signed hash")

    domain, round_, votes = r.take(32), r.number(), r.votes()
    members, lists = book.founders, r.number() + 1
    for number in range(2, lists + 1):
        members = follow_link(r, members, number, book)
    require(r.at == len(receipt), "spare bytes")
    require(len(votes) == quorum(members), "not the signatures of a supermajority")
    signers = check_votes(votes, members, domain, round_, digest)
    if lists < book.number:
        staying = {key for _, key in signers} & {key for _, key in book.members}
        require(len(staying) > (len(book.members) - 1) // 3, "too few of the signers are still members")
    return facts | {"index": index, "list": lists, "signers": [number for number, _ in signers]}


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--address-book", type=Path, required=True, help="the cluster's address-book.toml")
    parser.add_argument("--payload", type=Path, help="file with the message's payload, for a detached receipt")
    parser.add_argument("receipts", type=Path, nargs="+")
    args = parser.parse_args()
    try:
        book = load_book(args.address_book)
        payload = args.payload.read_bytes() if args.payload else None
    except OSError as error:
        parser.error(str(error))
    except (ValueError, KeyError, TypeError, AttributeError) as error:
        parser.error(f"{args.address_book} is not an address book in UTF-8: {error}")
    status = 0
    for path in args.receipts:
        try:
            result = {"valid": True} | verify(path.read_bytes(), book, payload)
        except (OSError, ValueError) as error:
            result, status = {"valid": False, "error": str(error)}, 1
        print(json.dumps({"file": str(path)} | result))
    return status


if __name__ == "__main__":
    sys.exit(main())

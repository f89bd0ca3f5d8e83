"""Decodes what a node sends, and encodes messages.

Paho's own decoder does not serve: version 1 hides the result of a publish, and both versions drop the code of a short
DISCONNECT, and fail on a message that has U+FEFF in a property, which any publisher can send.
Its encoder of properties would take most of a write's processor time.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import Callable, Iterable

from paho.mqtt.packettypes import PacketTypes

from ._errors import Conflict, Denied, Refused
from ._message import Message, Repeated, position_of

# Reason codes.
SUCCESS = 0x00
WITH_WILL = 0x04
NO_RECIPIENT = 0x10
FAILURE = 0x80  # and all above
BAD_LOGIN = 0x86
NOT_AUTHORIZED = 0x87
BANNED = 0x8A
TAKEN_OVER = 0x8E
INVALID_FILTER = 0x8F
TOO_LARGE = 0x95
QUOTA_EXCEEDED = 0x97

REASONS = {
    NO_RECIPIENT: "the recipient is not connected",
    0x85: "the client ID is not allowed, or belongs to another user",
    BAD_LOGIN: "bad user name or password",
    NOT_AUTHORIZED: "not authorized",
    0x88: "the node is unavailable",
    0x89: "the node is busy or has no quorum",
    BANNED: "banned",
    0x8B: "the node is stopping",
    0x8D: "the keep alive has expired",
    TAKEN_OVER: "the client ID was taken over",
    INVALID_FILTER: "invalid filter",
    0x90: "invalid topic",
    TOO_LARGE: "the packet is too large",
    0x96: "the publish rate is too high",
    QUOTA_EXCEEDED: "a limit or quota is reached, or a queue is full; see `foxmq limits` and `foxmq queue list`",
    0x98: "an operator has ended the connection",
    0x9C: "the node sends its clients to other nodes",
    0xA0: "the login has expired",
}

# Properties.
EXPIRY = 2
CONTENT_TYPE = 3
RESPONSE_TOPIC = 8
CORRELATION_DATA = 9
SUBSCRIPTION_ID = 11
ASSIGNED_CLIENT_ID = 18
SERVER_KEEP_ALIVE = 19
REASON_STRING = 31
RECEIVE_MAXIMUM = 33
USER_PROPERTY = 38
MAXIMUM_PACKET_SIZE = 39

# The bytes of each numeric property, by its identifier (MQTT 5, section 2.2.2.2).
WIDTHS = {1: 1, 2: 4, 17: 4, 19: 2, 23: 1, 24: 4, 25: 1, 33: 2, 34: 2, 35: 2, 36: 1, 37: 1, 39: 4, 40: 1, 41: 1, 42: 1}


@dataclass
class Packet:
    kind: int
    id: int = 0  # 0 in a message at QoS 0
    code: int = SUCCESS
    topic: str = ""
    payload: bytes = b""
    retain: bool = False
    subscriptions: list[int] = field(default_factory=list)
    user: dict[str, str] = field(default_factory=dict)
    numbers: dict[int, int] = field(default_factory=dict)
    strings: dict[int, bytes] = field(default_factory=dict)

    @property
    def failed(self) -> bool:
        return self.code >= FAILURE

    def text(self, identifier: int) -> str | None:
        return self.strings[identifier].decode() if identifier in self.strings else None

    def reason(self) -> str:
        return f"{self.text(REASON_STRING) or REASONS.get(self.code, 'no reason is given')} (0x{self.code:02X})"

    def refusal(self, action: str, server: str) -> Refused:
        if condition := self.user.get("foxmq-failed"):
            conflict = Conflict(f"cannot {action}: the condition {condition!r} does not hold", server, self.code)
            conflict._condition = condition
            return conflict
        kind = Denied if self.code in (BAD_LOGIN, NOT_AUTHORIZED, BANNED) else Refused
        return kind(f"cannot {action}: {self.reason()}", server, self.code)

    def message(self) -> Message:
        return Message(
            topic=self.topic,
            payload=self.payload,
            retain=self.retain,
            position=position_of(self.user),
            properties=self.user,
            expiry=self.numbers.get(EXPIRY),
            content_type=self.text(CONTENT_TYPE),
            response_topic=self.text(RESPONSE_TOPIC),
            correlation_data=self.strings.get(CORRELATION_DATA),
        )


Receiver = Callable[[Packet], object]


class Reader:
    """Reads MQTT's data types, and raises EOFError beyond the end."""

    def __init__(self, data: bytes | bytearray) -> None:
        self.data = data
        self.offset = 0

    def left(self) -> int:
        return len(self.data) - self.offset

    def take(self, count: int) -> bytes:
        start = self.offset
        self.offset += count
        if self.offset > len(self.data):
            raise EOFError("the packet is too short")
        return bytes(self.data[start:self.offset])

    def byte(self) -> int:
        try:
            byte = self.data[self.offset]
        except IndexError:
            raise EOFError("the packet is too short") from None
        self.offset += 1
        return byte

    def integer(self, width: int) -> int:
        return int.from_bytes(self.take(width), "big")

    def string(self) -> bytes:
        return self.take(self.byte() << 8 | self.byte())

    def varint(self) -> int:
        value = 0
        for shift in (0, 7, 14, 21):
            byte = self.byte()
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return value
        raise ValueError("a length has more than four bytes")


def take_packet(buffer: bytearray) -> Packet | None:
    """Remove the first packet from the buffer, if it is complete."""
    reader = Reader(buffer)
    try:
        header = reader.byte()
        body = reader.take(reader.varint())
    except EOFError:
        return None
    del buffer[:reader.offset]
    return decode(header, Reader(body))


def decode(header: int, body: Reader) -> Packet:
    packet = Packet(header >> 4)
    if packet.kind == PacketTypes.PUBLISH:
        qos = header >> 1 & 3
        packet.retain = bool(header & 1)
        packet.topic = body.string().decode()
        packet.id = body.integer(2) if qos else 0
        decode_properties(packet, body)
        packet.payload = body.take(body.left())
        return packet

    if packet.kind in (PacketTypes.SUBACK, PacketTypes.UNSUBACK):
        packet.id = body.integer(2)
        decode_properties(packet, body)
        packet.code = body.integer(1)
        return packet

    if packet.kind == PacketTypes.CONNACK:
        body.take(1)  # the flags
    elif packet.kind == PacketTypes.PUBACK:
        packet.id = body.integer(2)
    elif packet.kind not in (PacketTypes.DISCONNECT, PacketTypes.PINGRESP):
        raise ValueError(f"unexpected packet type {packet.kind}")
    if body.left():
        packet.code = body.integer(1)
    if body.left():
        decode_properties(packet, body)
    return packet


def decode_properties(packet: Packet, body: Reader) -> None:
    reader = Reader(body.take(body.varint()))
    user = []
    while reader.left():
        identifier = reader.varint()
        if identifier == USER_PROPERTY:
            name = reader.string().decode()
            user.append((name, reader.string().decode()))
        elif identifier == SUBSCRIPTION_ID:
            packet.subscriptions.append(reader.varint())
        elif identifier in WIDTHS:
            packet.numbers[identifier] = reader.integer(WIDTHS[identifier])
        else:
            packet.strings[identifier] = reader.string()

    packet.user = dict(user)
    if len(packet.user) < len(user):
        packet.user = Repeated(user)


def varint(value: int) -> bytes:
    encoded = bytearray()
    while value >= 0x80:
        encoded.append(value & 0x7F | 0x80)
        value >>= 7
    encoded.append(value)
    return bytes(encoded)


def string(data: bytes) -> bytes:
    return len(data).to_bytes(2, "big") + data


def string_property(identifier: int, data: bytes) -> bytes:
    return bytes([identifier]) + string(data)


def number_property(identifier: int, value: int) -> bytes:
    return bytes([identifier]) + value.to_bytes(WIDTHS[identifier], "big")


def frame(packet_type: int, body: bytes, flags: int = 0) -> bytes:
    return bytes([packet_type << 4 | flags]) + varint(len(body)) + body


def publish_packet(packet_id: int, topic: str, payload: bytes, retain: bool, user: Iterable[tuple[str, str]], others: bytes = b"") -> bytes:
    """Encode a PUBLISH. The argument others has the properties that are not user properties."""
    properties = bytearray(others)
    for name, value in user:
        properties += string_property(USER_PROPERTY, name.encode()) + string(value.encode())

    qos = 1 if packet_id else 0
    identifier = packet_id.to_bytes(2, "big") if qos else b""
    body = b"".join([string(topic.encode()), identifier, varint(len(properties)), properties, payload])
    return frame(PacketTypes.PUBLISH, body, qos << 1 | retain)

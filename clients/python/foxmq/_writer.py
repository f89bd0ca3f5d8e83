"""The calls that write. A client and a claim both have them."""

from __future__ import annotations

import math
from typing import Any, Iterable, Mapping, Sequence, Union

from . import _check as check
from . import _packets as packets
from ._caller import Tasks
from ._errors import Conflict
from ._loop import Loop
from ._message import Message, Payload
from ._outbox import Outbox
from ._packets import number_property, string_property
from ._request import response_topic_of
from ._routes import Routes
from ._transaction import AsyncChange, transact
from ._turns import Turns
from ._window import AsyncPending, Window
from ._write import ATOMIC, FIRST, Fence, Write, duration

Properties = Mapping[str, Union[str, Sequence[str]]]  # a list repeats its name

MAX_EXPIRY = (1 << 32) - 1


class AsyncWriter:
    def __init__(self, loop: Loop, routes: Routes, outbox: Outbox, window: Window, turns: Turns, fence: Fence | None = None) -> None:
        self._loop = loop
        self._routes = routes
        self._outbox = outbox
        self._window = window
        self._turns = turns
        self._fence = fence

    async def publish(
        self,
        topic: str,
        payload: Payload,
        *,
        retain: bool = False,
        qos: int = 1,
        conditions: str | Iterable[str] = (),
        expiry: float | None = None,
        until: float | None = None,
        delay: float | None = None,
        timer: str | None = None,
        properties: Properties | None = None,
        content_type: str | None = None,
        response_topic: str | None = None,
        correlation_data: bytes | None = None,
        timeout: float | None = None,
    ) -> str:
        """Publish a message once, also through a failover, and return its version."""
        write = self._write(
            topic, payload, retain, qos, conditions, expiry, until, delay, timer, properties, content_type, response_topic, correlation_data
        )

        # The calls of tasks have an order, as in gather, but those of threads have none. A bid must learn why it has failed.
        ordered = isinstance(self._loop.caller, Tasks) and not topic.startswith(FIRST)
        return await self._loop.call(write.action, timeout, lambda: self._outbox.publish(write, ordered))

    async def send(
        self,
        topic: str,
        payload: Payload,
        *,
        retain: bool = False,
        qos: int = 1,
        conditions: str | Iterable[str] = (),
        expiry: float | None = None,
        until: float | None = None,
        delay: float | None = None,
        timer: str | None = None,
        properties: Properties | None = None,
        content_type: str | None = None,
        response_topic: str | None = None,
        correlation_data: bytes | None = None,
        timeout: float | None = None,
    ) -> AsyncPending:
        """Like publish, but wait only for room among the writes under way."""
        write = self._write(
            topic, payload, retain, qos, conditions, expiry, until, delay, timer, properties, content_type, response_topic, correlation_data
        )
        return await self._window.send(write, timeout)

    async def reply(
        self,
        message: Message,
        payload: Payload,
        *,
        expiry: float | None = None,
        properties: Properties | None = None,
        content_type: str | None = None,
        timeout: float | None = None,
    ) -> str:
        """Answer a message or a job that has a response topic, and return the version of the reply."""
        return await self.publish(
            response_topic_of(message), payload, expiry=expiry, properties=properties, content_type=content_type,
            correlation_data=message.correlation_data, timeout=timeout,
        )

    async def first(self, topic: str, payload: Payload, *, expiry: float | None = None, timeout: float | None = None) -> bool:
        """Retain the payload if the topic has no value, and report whether this call has won."""
        if not check.payload(payload):
            raise ValueError("the payload of first must not be empty, because an empty value counts as absent")
        try:
            await self.publish(FIRST + check.topic(topic), payload, expiry=expiry, timeout=timeout)
        except Conflict:
            return False
        return True

    async def transact(self, topics: str | Iterable[str], fn: AsyncChange, *, timeout: float | None = None) -> dict[str, bytes]:
        """Change retained values atomically, and return what was written."""
        seconds = self._loop.seconds(timeout)
        return await transact(self._loop, self._routes, self._outbox, self._turns, self._fence, one_or_more(topics), fn, seconds)

    def _write(
        self,
        topic: str,
        payload: Payload,
        retain: bool = False,
        qos: int = 1,
        conditions: str | Iterable[str] = (),
        expiry: float | None = None,
        until: float | None = None,
        delay: float | None = None,
        timer: str | None = None,
        properties: Properties | None = None,
        content_type: str | None = None,
        response_topic: str | None = None,
        correlation_data: bytes | None = None,
    ) -> Write:
        """Check the arguments of publish."""
        if topic == ATOMIC:
            raise ValueError(f"use transact to publish to {ATOMIC}")
        write = Write(check.topic(topic), check.payload(payload), bool(retain) or until is not None, fence=self._fence)
        write.qos = check.integer(qos, "qos", 0, 1)
        write.conditions = [check.text(condition, "a condition") for condition in one_or_more(conditions)]
        write.user = user_properties(properties or {}, until, delay, timer)
        write.others = mqtt_properties(expiry, content_type, response_topic, correlation_data)

        has_instructions = self._fence or write.conditions or any(name.startswith("foxmq-") for name, _ in write.user)
        if has_instructions and qos == 0:
            raise ValueError("conditions, claims, until, delay and timer need qos=1, because the node must answer")
        return write


def one_or_more(texts: str | Iterable[str]) -> Iterable[str]:
    return [texts] if isinstance(texts, str) else texts


def user_properties(own: Properties, until: float | None, delay: float | None, timer: str | None) -> list[tuple[str, str]]:
    user = []
    for name, given in dict(own).items():
        values: Sequence[Any] = given if isinstance(given, (list, tuple)) else [given]
        user += [(check.text(name, "a property's name"), check.text(value, f"the property {name}")) for value in values]

    if until is not None:
        user.append(("foxmq-until", duration(check.seconds(until, "until"))))
    if delay is not None:
        user.append(("foxmq-delay", duration(check.seconds(delay, "delay"))))
    if timer is not None:
        user.append(("foxmq-timer", check.text(timer, "timer")))
    return user


def mqtt_properties(expiry: float | None, content_type: str | None, response_topic: str | None, data: bytes | None) -> bytes:
    others = b""
    if expiry is not None:
        others += number_property(packets.EXPIRY, math.ceil(min(check.seconds(expiry, "expiry"), MAX_EXPIRY)))
    if content_type is not None:
        others += string_property(packets.CONTENT_TYPE, check.text(content_type, "content_type").encode())
    if response_topic is not None:
        others += string_property(packets.RESPONSE_TOPIC, check.topic(response_topic, "response_topic").encode())
    if data is not None:
        data = check.payload(data)
        check.integer(len(data), "the length of correlation_data", 0, check.MAX_STRING)
        others += string_property(packets.CORRELATION_DATA, data)
    return others

"""subscribe: every message of a filter, and a sign where some may be missing."""

from __future__ import annotations

import asyncio
from typing import Callable

from . import _check as check
from ._errors import log
from ._loop import Loop, settle
from ._message import Message, Position, size_of
from ._routes import Routes
from ._stream import MAX_WAITING_BYTES, AsyncStream, Inbox, deadline_after, is_presence

GAP = Message("", b"")  # stands in the queue for the missing messages

Moment = tuple[str, Position]


def moment_of(message: Message, other: Moment = ("", (0, 0))) -> Moment:
    """Return what orders messages also across a restore, which uses positions again. Times sort as text.

    An operator may set the time back, so it counts as no earlier than that of the moment to compare with.
    """
    return max(message.properties.get("foxmq-time", ""), other[0]), message.position or (0, 0)


class SubscriptionInbox(Inbox):
    wants_unordered = True

    def __init__(self, routes: Routes, filter: str) -> None:
        super().__init__(routes, filter)
        self.gaps = 0
        self._position: Position = (0, 0)  # retained messages up to here were delivered
        self._newest: Moment = ("", (0, 0))  # of the messages so far
        self._present: dict[str, bytes] = {}  # the delivered values of the topics for which that does not tell
        self._limit = MAX_WAITING_BYTES
        self._has_retained = False
        self._has_unordered = not check.has_state(filter)  # only a snapshot lacks them at first

    def begin(self, messages: list[Message], position: Position) -> None:
        seen = self._position if self._position <= position else (0, 0)  # a restored cluster uses positions again
        newest = self._newest  # and may have passed the old position already
        with self.changed:
            if not self._has_retained:
                self._limit += sum(map(size_of, messages))  # the program cannot read before subscribe returns
            else:
                self._add_gap()
            for message in messages:
                if message.position is None or message.position > seen or moment_of(message, newest) > newest:
                    self._accept(message)

        # A snapshot is not in the cluster's order, and a restore makes lower positions new again.
        latest = max((message.position for message in messages if message.position), default=(0, 0))
        self._newest = (self._newest[0], min(position, max(self._newest[1], latest)))

        self._position = position
        topics = {message.topic for message in messages}
        self._present = {topic: payload for topic, payload in self._present.items() if topic in topics}
        self._has_retained = True
        if self._has_unordered:
            settle(self._begun, None)

    def unordered_begin(self) -> None:
        self._has_unordered = True
        if self._has_retained:
            settle(self._begun, None)

    def deliver(self, message: Message) -> None:
        self._accept(message)

    def _accept(self, message: Message) -> None:
        if message.position:
            self._newest = max(self._newest, moment_of(message, self._newest))
        self._position = max(self._position, message.position or self._position)
        if is_presence(message.topic):
            before = self._present.pop(message.topic, None)
            if message.payload:
                self._present[message.topic] = message.payload
            if message.payload == before:
                return

        with self.changed:
            if self._bytes < self._limit:
                self._push(message)
            else:
                self._add_gap()

    def _add_gap(self) -> None:
        if not self._queue or self._queue[-1] is not GAP:
            self.gaps += 1
            self._push(GAP)


class AsyncSubscription(AsyncStream):
    """The retained messages of a filter, and then the new ones. See Client.subscribe."""

    _inbox: SubscriptionInbox

    def __init__(self, loop: Loop, inbox: SubscriptionInbox, on_gap: Callable[[], object] | None) -> None:
        super().__init__(loop, inbox)
        self._on_gap = on_gap or self._warn

    @property
    def gaps(self) -> int:
        """In how many places messages may be missing, because of a reconnect or because too many were unread."""
        return self._inbox.gaps

    async def next(self, timeout: float | None = None) -> Message:
        """Return the next message, or raise Timeout. By default, wait without a limit."""
        deadline = deadline_after(timeout)
        while (message := await self._inbox.take(self._loop.caller, deadline)) is GAP:
            await self._report_gap()
        return message

    async def _report_gap(self) -> None:
        try:
            await self._loop.caller.invoke(self._on_gap)
        except (asyncio.CancelledError, KeyboardInterrupt):
            self._inbox.put_back(GAP)  # the program has not dealt with it yet
            raise

    def _warn(self) -> None:
        log.warning("messages on %s may be missing: the client has reconnected, or reads too slowly", self._inbox.filter)

"""What subscriptions and watches share: a queue from the background thread to the program."""

from __future__ import annotations

import asyncio
import copy
import threading
from collections import deque
from typing import TypeVar

from ._errors import Closed, Error, Timeout
from ._loop import Loop, for_threading, settle
from ._message import Message, size_of
from ._routes import Listener, Routes

MAX_WAITING_BYTES = 64 << 20

S = TypeVar("S", bound="Stream")


def is_presence(topic: str) -> bool:
    """Report whether the topic tells of a client or a holder. Such a value has another position in each snapshot."""
    return topic.startswith(("$foxmq/presence/", "$foxmq/holder/"))


class Inbox(Listener):
    """A listener whose messages another thread takes. The lock changed guards all that both threads use."""

    def __init__(self, routes: Routes, filter: str) -> None:
        self.filter = filter
        self.changed = threading.Condition()
        self.error: Error | None = None
        self._routes = routes
        self._queue: deque[Message] = deque()
        self._bytes = 0

    async def open(self) -> None:
        self._begun: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._routes.add(self.filter, self)
        try:
            await self._begun
        except BaseException:
            await self.close()
            raise

    async def close(self) -> None:
        self._routes.remove(self.filter, self)
        self.end(Closed(f"the subscription to {self.filter!r} is closed"))

    def end(self, error: Error) -> None:
        settle(self._begun, error)
        with self.changed:
            self.error = self.error or error
            if isinstance(error, Closed):
                self._queue.clear()
            self.changed.notify_all()

    def take(self, timeout: float | None) -> Message:
        with self.changed:
            self.changed.wait_for(lambda: self._queue or self.error, for_threading(timeout))
            if not self._queue:
                raise copy.copy(self.error) or Timeout(f"no message on {self.filter!r} has arrived in time")
            return self._pop()

    def _push(self, message: Message) -> None:
        self._queue.append(message)
        self._bytes += size_of(message)
        self.changed.notify()

    def _pop(self) -> Message:
        message = self._queue.popleft()
        self._bytes -= size_of(message)
        return message


class Stream:
    """An iterator of messages, which ends when it or its client is closed."""

    def __init__(self, loop: Loop, inbox: Inbox) -> None:
        self._loop = loop
        self._inbox = inbox

    def next(self, timeout: float | None = None) -> Message:
        """Return the next message, or raise Timeout. By default, wait without a limit."""
        return self._inbox.take(timeout)

    def close(self) -> None:
        """Unsubscribe, and drop the unread messages."""
        self._loop.clean_up("unsubscribe", None, self._inbox.close)

    def __iter__(self: S) -> S:
        return self

    def __next__(self) -> Message:
        try:
            return self.next()
        except Closed:
            raise StopIteration from None

    def __enter__(self: S) -> S:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

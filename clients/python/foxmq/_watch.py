"""watch: a copy of the retained state of a filter, and its changes."""

from __future__ import annotations

import asyncio

from ._caller import Caller
from ._errors import Error, log
from ._loop import settle
from ._message import Message, Position
from ._read import State, apply, state_after
from ._routes import Routes
from ._stream import MAX_WAITING_BYTES, AsyncStream, Inbox, is_presence


def deletion(topic: str) -> Message:
    return Message(topic, b"", retain=True)


def is_change(state: State, message: Message) -> bool:
    old = state.get(message.topic)
    if old is None:
        return not message.deleted
    return old.payload != message.payload or old.position != message.position and not is_presence(message.topic)


def differences(old: State, new: State) -> list[Message]:
    """Return what has gone, and then the new values in the cluster's order."""
    gone = [deletion(topic) for topic in old if topic not in new]
    written = [message for message in new.values() if is_change(old, message)]
    return gone + sorted(written, key=lambda message: message.position or (0, 0))


class WatchInbox(Inbox):
    resyncs = True

    def __init__(self, routes: Routes, filter: str) -> None:
        super().__init__(routes, filter)
        self.state: State = {}
        self._complete = False
        self._taken: State = {}  # the state after the changes that the program has taken
        self._was_read = False
        self._owes_warning = False  # changes were skipped, which matters only if the program reads
        self._merged_bytes = 0  # what the latest merge has left in the queue
        self._expiries: dict[str, asyncio.TimerHandle] = {}

    @property
    def synced(self) -> bool:
        return self._complete and not self._routes.stalled

    @property
    def has_begun(self) -> bool:
        return self._begun.done()

    def begin(self, messages: list[Message], position: Position) -> None:
        with self.changed:
            for message in differences(self.state, state_after(messages)):
                self.deliver(message)
            self._complete = True
        settle(self._begun, None)

    def deliver(self, message: Message) -> None:
        if not message.retain or not is_change(self.state, message):
            return

        # The cluster deletes an expired value without a message.
        if timer := self._expiries.pop(message.topic, None):
            timer.cancel()
        if message.expiry is not None and not message.deleted:
            events = asyncio.get_running_loop()
            self._expiries[message.topic] = events.call_later(message.expiry, self.deliver, deletion(message.topic))

        with self.changed:
            apply(self.state, message)
            self._push(message)
            if self._bytes > max(MAX_WAITING_BYTES, 2 * self._merged_bytes):
                self._merge()

    def interrupt(self) -> None:
        self._complete = False

    def end(self, error: Error) -> None:
        self._complete = False
        for timer in self._expiries.values():
            timer.cancel()
        super().end(error)

    async def take(self, caller: Caller, deadline: float) -> Message:
        with self.changed:
            self._was_read = True
            self._warn_of_skips()
        return await super().take(caller, deadline)

    def _pop(self) -> Message:
        message = super()._pop()
        apply(self._taken, message)
        return message

    def _merge(self) -> None:
        """Keep only the latest unread change of each topic."""
        unread = len(self._queue)
        self._queue.clear()
        self._bytes = 0
        for message in differences(self._taken, self.state):
            self._push(message)
        self._merged_bytes = self._bytes

        self._owes_warning = self._owes_warning or len(self._queue) < unread
        self._warn_of_skips()

    def _warn_of_skips(self) -> None:
        if self._owes_warning and self._was_read:
            self._owes_warning = False
            log.warning("the watch of %s is read too slowly, and skips to the latest values", self.filter)


class AsyncWatch(AsyncStream):
    """The present values of a filter in the cluster's order, and then their changes. See Client.watch."""

    _inbox: WatchInbox

    @property
    def state(self) -> dict[str, Message]:
        """A copy of the latest values by topic. It includes the changes that the program has not iterated over yet."""
        with self._inbox.changed:
            return dict(self._inbox.state)

    @property
    def synced(self) -> bool:
        """False from the loss of the connection, the quorum or the permission until the state is complete again."""
        return self._inbox.synced

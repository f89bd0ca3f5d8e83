"""A shared subscription, which acknowledges a message only when the program reads it.

It has a connection of its own. A group takes messages back only when a connection ends, and on another connection the
unacknowledged ones would hold up all that follows. A session keeps them if the group has no other member.

The connection yields. What waits in its session goes to the next member, such as the program after a restart. And if the
user needs its place in a quota, the subscription goes on without a session.
"""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

from ._connection import Connection
from ._errors import Closed, Error, Refused, log
from ._link import Displaced, Link
from ._loop import Loop
from ._message import Message, size_of
from ._packets import Packet
from ._routes import DIRECT, Listener, Route, Routes
from ._subscription import GAP, Moment, SubscriptionInbox, moment_of

REMEMBERED = 8192  # read messages; a node that fails cannot have lost more acknowledgements than it gets in a moment


class Delivery(NamedTuple):
    message: Message
    connection: Connection
    packet_id: int


class Recent:
    """The latest messages that a member has acknowledged. They come again if the acknowledgement was lost."""

    def __init__(self) -> None:
        self._newer: set[Moment] = set()
        self._older: set[Moment] = set()

    def __contains__(self, message: Message) -> bool:
        moment = moment_of(message)
        return moment in self._newer or moment in self._older

    def add(self, message: Message) -> None:
        if len(self._newer) == REMEMBERED:
            self._older = self._newer
            self._newer = set()
        if message.position:
            self._newer.add(moment_of(message))


class MemberRoutes(Routes):
    """The routes of a link that lasts as long as its one listener."""

    def __init__(self, link: Link, inbox: MemberInbox) -> None:
        super().__init__(link)
        self._inbox = inbox

    def add(self, filter: str, listener: Listener) -> None:
        super().add(filter, listener)
        self._link.begin()

    def remove(self, filter: str, listener: Listener) -> None:
        if self._routes.pop(filter, None):
            self._link.stop()

    def received(self, connection: Connection, packet: Packet) -> None:
        if packet.topic.startswith(DIRECT):  # no program listens under this client ID
            connection.acknowledge(packet.id)
        elif packet.id:
            self._inbox.hold(Delivery(packet.message(), connection, packet.id))
        else:
            self._inbox.deliver(packet.message())

    def disconnected(self) -> None:
        self._inbox.drop_unacknowledged()
        super().disconnected()

    def ended(self, error: Error) -> None:
        if isinstance(error, Displaced) and self._routes:
            self._routes.clear()
            self._inbox.go_on_without_session(error)
        super().ended(error)

    def _leave(self, route: Route) -> None:
        self._link.stop()


class SessionlessMemberInbox(SubscriptionInbox):
    """A member on the client's own connection, which must acknowledge each message when it arrives."""

    has_session = False

    def end(self, error: Error) -> None:
        with self.changed:
            unread = sum(message is not GAP for message in self._queue)
            super().end(error)
        if unread and isinstance(error, Closed) and not self.has_session:
            log.warning("the subscription to %s had no session, so its unread messages are lost (%d)", self.filter, unread)


class MemberInbox(SessionlessMemberInbox):
    has_session = True

    def __init__(self, loop: Loop, link: Link, client_routes: Routes, filter: str) -> None:
        routes = MemberRoutes(link, self)
        link.parts = [routes]
        link.ends_session = not link.has_own_id  # an earlier process may have left messages in it
        super().__init__(routes, filter)
        self._loop = loop
        self._link = link
        self._client_routes = client_routes
        self._recent = Recent()  # guarded by changed
        self._unread: deque[Delivery] = deque()  # the messages of the queue that need an acknowledgement; guarded by changed
        self._read: deque[Delivery] = deque()  # the program adds to it, and the loop acknowledges

    async def open(self) -> None:
        await super().open()
        self._link.ends_session = True

    async def close(self, cancelled: bool = False) -> None:
        await super().close(cancelled)
        await self._link.wait()

    def hold(self, delivery: Delivery) -> None:
        """Take a message at QoS 1. The cluster limits how many are unacknowledged."""
        with self.changed:
            if delivery.message in self._recent:
                delivery.connection.acknowledge(delivery.packet_id)
            elif not self.error:
                self._unread.append(delivery)
                self._push(delivery.message)

    def deliver(self, message: Message) -> None:
        with self.changed:
            if message not in self._recent:
                super().deliver(message)

    def go_on_without_session(self, cause: Error) -> None:
        """Subscribe on the client's own connection, which then gets what waits in the session."""
        log.warning("the subscription to %s has given up its session, and will lose unread messages: %s", self.filter, cause)
        self.drop_unacknowledged()
        self.has_session = False
        self._routes = self._client_routes
        self._routes.add(self.filter, self)

    def drop_unacknowledged(self) -> None:
        """The cluster sends these messages again, to this member or another."""
        with self.changed:
            dropped = {id(delivery.message) for delivery in self._unread}
            self._unread.clear()
            self._queue = deque(message for message in self._queue if id(message) not in dropped)
            self._bytes = sum(map(size_of, self._queue))

    def end(self, error: Error) -> None:
        if isinstance(error, Refused):  # another attempt would fail too
            self._link.ends_session = True

        self.drop_unacknowledged()
        self._acknowledge_read()  # ahead of DISCONNECT
        super().end(error)

    def _pop(self) -> Message:
        message = super()._pop()
        if self._unread and self._unread[0].message is message:
            self._recent.add(message)
            self._read.append(self._unread.popleft())
            if len(self._read) == 1:  # otherwise the loop is on its way
                self._loop.post(self._acknowledge_read)
        return message

    def _acknowledge_read(self) -> None:
        while self._read:
            delivery = self._read.popleft()
            delivery.connection.acknowledge(delivery.packet_id)

"""A shared subscription, which acknowledges a message only when the program reads it.

It has a connection of its own. A group takes messages back only when a connection ends, and on another connection the
unacknowledged ones would hold up all that follows. A session keeps them if the group has no other member.

The session yields: what waits in it goes to the next member, such as the program after a restart. And if the client's
worker needs the connection's place in a quota, the subscription goes on without a session.
"""

from __future__ import annotations

from collections import deque
from typing import NamedTuple

from ._connection import Connection
from ._errors import Closed, Error, Refused, log
from ._link import Link
from ._loop import Loop
from ._message import Message, Position, size_of
from ._packets import Packet
from ._routes import DIRECT, Listener, Route, Routes
from ._subscription import GAP, Moment, SubscriptionInbox, moment_of

YIELD_LEVEL = 11  # from here on, nodes follow foxmq-yield
REMEMBERED = 8192  # read messages; a node that fails cannot have lost more acknowledgements than it gets in a moment
NO_ROOM = "the user's quota has no other connection for a worker; raise it"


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

    def release(self) -> None:
        """Let the listener outlast the link."""
        self._routes.clear()

    def ended(self, error: Error) -> None:
        self._inbox.finish_acknowledging()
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

    def __init__(self, loop: Loop, link: Link, filter: str) -> None:
        self._own_routes = MemberRoutes(link, self)
        link.parts = [self._own_routes]
        link.ends_session = not link.has_own_id  # an earlier process may have left messages in it
        super().__init__(self._own_routes, filter)
        self.link = link
        self._loop = loop
        self._is_open = False
        self._recent = Recent()  # guarded by changed
        self._unread: deque[Delivery] = deque()  # the messages of the queue that need an acknowledgement; guarded by changed
        self._read: deque[Delivery] = deque()  # the program adds to it, and the loop acknowledges

    async def open(self) -> None:
        await super().open()
        self.link.ends_session = True
        self._is_open = True

    async def close(self, cancelled: bool = False) -> None:
        await super().close(cancelled)
        await self.link.wait()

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

    @property
    def can_move(self) -> bool:
        return self.has_session and self._is_open and not self.error

    def move_to(self, client_routes: Routes) -> None:
        """Subscribe on the client's own connection, which then gets what waits in the session."""
        log.warning("the subscription to %s has given up its session, so its end loses unread messages: %s", self.filter, NO_ROOM)
        self.has_session = False
        self._own_routes.release()
        self._routes = client_routes

        # If it disconnects first, no new message overtakes those in the session. But an older cluster passes them on only
        # when the session ends, and only if the group has another member by then.
        if self.link.level < YIELD_LEVEL and client_routes.link.connection:
            self._subscribe_again()
        else:
            self.link.ends_session = False
            self.link.stop()
            self._loop.spawn(self.link.wait()).add_done_callback(lambda _: self._subscribe_again())

    def _subscribe_again(self) -> None:
        if self._loop.ended:
            self.end(self._loop.ended)
        elif not self.error:
            self._routes.add(self.filter, self)

    def begin(self, messages: list[Message], position: Position) -> None:
        super().begin(messages, position)
        if not self.has_session:
            self.link.stop()

    def finish_acknowledging(self) -> None:
        """Acknowledge what the program has read, ahead of DISCONNECT."""
        self.drop_unacknowledged()
        self._acknowledge_read()

    def drop_unacknowledged(self) -> None:
        """The cluster sends these messages again, to this member or another."""
        with self.changed:
            dropped = {id(delivery.message) for delivery in self._unread}
            self._unread.clear()
            self._queue = deque(message for message in self._queue if id(message) not in dropped)
            self._bytes = sum(map(size_of, self._queue))

    def end(self, error: Error) -> None:
        if isinstance(error, Refused):  # another attempt would fail too
            self.link.ends_session = True

        self.finish_acknowledging()
        super().end(error)
        if not self.has_session:
            self.link.stop()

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

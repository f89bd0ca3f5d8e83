"""A second connection for subscriptions, whose session collects their messages while the client reconnects.

On the client's own connection, a session would also store each read, and a backlog would delay the resumption of claims.
"""

from __future__ import annotations

import asyncio
import dataclasses
import hashlib
import itertools
import secrets
from typing import Callable

from ._connection import Connection
from ._errors import Denied, Error, Refused, log
from ._link import Link
from ._loop import Loop, now
from ._member import MemberInbox, SessionlessMemberInbox
from ._message import Message, Position
from ._packets import NOT_AUTHORIZED, Packet
from ._routes import SHARED, SNAPSHOT, Request, Route, Routes
from ._subscription import Moment, SubscriptionInbox, moment_of

EXPIRY = 120  # seconds; the session of a program that has crashed collects messages for as long
RETRY_AFTER = 10  # seconds after a refusal; a login for each subscription could get the address banned
MAX_WAIT_FOR_ROOM = 5  # seconds
LOOK_FOR_ROOM_EVERY = 0.1
SECONDARY_LEVEL = 9  # from here on, all nodes know foxmq-secondary


class SessionRoutes(Routes):
    """Routes whose subscriptions, and so their identifiers, outlast the connection."""

    earlier_ids = 1024  # a session from a backup has those of that time

    def __init__(self, link: Link) -> None:
        super().__init__(link)
        self._latest: Connection | None = None
        self._leaving: dict[str, object] = {}  # the filters that may still be in the session, each with its latest UNSUBSCRIBE

    def connected(self, connection: Connection) -> None:
        if self._latest:
            connection.last_subscription_id = self._latest.last_subscription_id
        self._latest = connection

        for filter in list(self._leaving):
            self._unsubscribe(filter)
        super().connected(connection)

    def disconnected(self) -> None:
        for route in self._routes.values():
            for listener in route.live:
                listener.interrupt()
            route.ids += route.request.ids if route.request else []
            route.waiting = route.listeners()
            route.live = []
            route.request = None

    def _subscribe(self, connection: Connection, route: Route, request: Request) -> None:
        def probed(answer: Packet) -> None:
            if answer.code != NOT_AUTHORIZED:
                return
            cause = f"the session may not read all of {route.filter!r:.100}; narrow the filter, or permit all of it with %u, not %c"
            for listener in list(request.listeners):
                self.remove(route.filter, listener)
                listener.end(Denied(cause, connection.server, answer.code))

        # An older node would silently grant a part of the filter. It refuses every snapshot of a shared subscription,
        # but first checks that the whole filter is permitted.
        if self._link.level < SECONDARY_LEVEL and ("+" in route.filter or "#" in route.filter):
            connection.subscribe(f"$share/$foxmq-probe/{route.filter}", SNAPSHOT, probed)
        super()._subscribe(connection, route, request)

    def _deliver(self, route: Route, subscription: int, message: Message) -> None:
        if route.request and subscription in route.request.ids:
            route.request.messages.append(message)
        for listener in route.listeners():
            listener.deliver(message)

    def _unsubscribe(self, filter: str) -> None:
        def answered(_: object) -> None:
            if self._leaving.get(filter) is answered:
                del self._leaving[filter]

        self._leaving[filter] = answered
        if self._link.connection:
            self._link.connection.unsubscribe(filter, answered)


class SessionInbox(SubscriptionInbox):
    """Gets all that arrives for its filter, also between an interruption and the next snapshot, and drops the repeats."""

    def __init__(self, routes: Routes, filter: str) -> None:
        super().__init__(routes, filter)
        self._interrupted_at: Moment | None = None  # until the next snapshot is complete
        self._since: dict[str, Moment] = {}  # the latest of that time: by topic if retained, and otherwise under ""
        self._owes_gap = False

    def begin(self, messages: list[Message], position: Position) -> None:
        self._tell_gap()
        if not self._has_retained or position < self._position:  # a restored cluster uses positions again
            until = self._interrupted_at  # later ones were delivered as they came
            super().begin([message for message in messages if not until or moment_of(message, until) <= until], position)
        self._position = position
        self._interrupted_at = None
        self._since.clear()

    def deliver(self, message: Message) -> None:
        if self._has_retained and self._admit(message):
            self._tell_gap()
            super().deliver(message)

    def interrupt(self) -> None:
        self._interrupted_at = self._newest
        self._owes_gap = True  # a session keeps nothing at QoS 0, and does not tell whether it was full

    def _admit(self, message: Message) -> bool:
        """Report whether the message is new, and note it."""
        if message.position is None:
            return True
        if self._interrupted_at is None:
            return message.position > self._position

        # The snapshot adds the values that the session has not kept. They are in order only within their topic.
        key = message.topic if message.retain else ""
        latest = self._since.get(key, self._interrupted_at)
        moment = moment_of(message, latest)
        is_new = moment > latest
        if is_new:
            self._since[key] = moment
        return is_new

    def _tell_gap(self) -> None:
        if self._owes_gap:
            self._owes_gap = False
            with self.changed:
                self._add_gap()


class Session:
    """Opens a client's subscriptions. It connects when the first one needs it."""

    def __init__(self, loop: Loop, client: Link, client_routes: Routes) -> None:
        self._loop = loop
        self._client = client
        self._client_routes = client_routes
        self._routes: Routes | None = None
        self._latest: Link | None = None
        self._members: dict[str, MemberInbox] = {}  # by the end of their client IDs
        self._workers: list[Link] = []
        self._failure: Error | None = None  # of the latest login
        self._failed_at = 0.0

    async def subscribe(self, filter: str, kept: bool) -> SubscriptionInbox:
        """Subscribe in a session, or else on the client's connection: a login or permission may be for that alone."""
        # Of many calls at once, one logs in first. A refusal for each could get the address banned.
        if kept and filter.startswith(SHARED) and self._latest:
            await self._latest.await_login()

        refusal = None
        if kept:
            try:
                inbox = self._inbox_in_session(filter)
                await inbox.open()
                return inbox
            except Refused as error:
                refusal = error

        kind = SessionlessMemberInbox if filter.startswith(SHARED) else SubscriptionInbox
        inbox = kind(self._client_routes, filter)
        await inbox.open()
        if refusal:
            loss = "lose unread messages" if filter.startswith(SHARED) else "miss messages in a reconnect"
            log.warning("the subscription to %s has no session, and will %s: %s", filter, loss, refusal)
        return inbox

    async def make_room_for(self, worker: Link, timeout: float) -> None:
        """Until all links are connected, see to it that a quota leaves none out. After an outage, the new worker may be first."""
        # Making room costs a session, so a refusal gets time to pass. The rest of the time-out is for further attempts.
        patience = min(timeout / 10, MAX_WAIT_FOR_ROOM)
        self._workers = [worker, *(link for link in self._workers if not link.has_ended)]
        while True:
            await asyncio.sleep(LOOK_FOR_ROOM_EVERY)
            waiting = [link for link in self._links() if not link.connection and not link.has_ended]
            if not waiting or worker.has_ended:
                return
            if any(link.has_lacked_room_for(patience) for link in waiting) and self._free_a_place():
                return

    def _links(self) -> list[Link]:
        ordinary = [self._routes.link] if self._routes else []
        return [self._client, *ordinary, *self._workers, *(member.link for member in self._members.values())]

    def _free_a_place(self) -> bool:
        """Move a shared subscription to the client's own connection, and report whether it had a connection."""
        movable = [member for member in self._members.values() if member.can_move]
        if not movable:
            return False

        for link in self._links():
            link.quota_refusals = None  # they say nothing about the room after the move

        member = next((each for each in movable if not each.link.connection), movable[-1])
        had_connection = member.link.connection is not None
        member.move_to(self._client_routes)
        return had_connection

    def _inbox_in_session(self, filter: str) -> SubscriptionInbox:
        if filter.startswith(SHARED):
            name = self._member_name(filter)
            link = self._new_link(name, self._login_failed, yields=True)
            self._members[name] = MemberInbox(self._loop, link, filter)
            return self._members[name]

        if not self._routes:
            # With a random ID, no later process inherits the session.
            link = self._new_link(secrets.token_hex(4), self._session_failed)
            self._routes = SessionRoutes(link)
            link.parts = [self._routes]
            link.begin()
        return SessionInbox(self._routes, filter)

    def _member_name(self, filter: str) -> str:
        """Return an unused name that is the same after a restart, so that a keyed group gives the program the same keys."""
        self._members = {name: member for name, member in self._members.items() if not member.link.has_ended}
        names = (hashlib.sha256(f"{number} {filter}".encode()).hexdigest()[:8] for number in itertools.count())
        return next(name for name in names if name not in self._members)

    def _new_link(self, name: str, on_failure: Callable[[Error], None], yields: bool = False) -> Link:
        if self._failure and now() - self._failed_at < RETRY_AFTER:
            raise Refused(self._failure.cause, self._failure.server, self._failure.code)

        client_id = f"{self._client.options.client_id}/subscribe-{name}" if self._client.has_own_id else ""
        options = dataclasses.replace(self._client.side_options(client_id), session_expiry=EXPIRY, yields=yields)
        self._latest = Link(self._loop, options, on_failure)
        return self._latest

    def _login_failed(self, error: Error) -> None:
        self._failure = error
        self._failed_at = now()

    def _session_failed(self, error: Error) -> None:
        self._routes = None
        self._login_failed(error)

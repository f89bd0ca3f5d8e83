"""Shares a connection's subscriptions among the calls that read, watch and subscribe.

A connection has one subscription for each filter, and a further SUBSCRIBE replaces it. So all listeners of a filter
share a route. Each SUBSCRIBE has a new identifier, which tells its messages from those of earlier ones.
"""

from __future__ import annotations

import json
import sys
from collections import deque
from dataclasses import dataclass, field

from paho.mqtt.client import topic_matches_sub

from ._check import has_state
from ._connection import Connection
from ._errors import Error, log
from ._link import Link, Part
from ._message import Message, Position
from ._packets import NOT_AUTHORIZED, Packet
from ._warnings import Warnings

LIVE = [("foxmq-order", "1"), ("foxmq-sender", "1")]
SNAPSHOT = [("foxmq-snapshot", "1"), ("foxmq-sender", "1")]
RESYNC = [("foxmq-resync", "1")]
MARKER = "$foxmq/snapshot"
DIRECT = "$to/"
SHARED = "$share/"
MAX_EARLY_DIRECT = 1000
RESYNC_LEVEL = 10  # from here on, all nodes know foxmq-resync


class Listener:
    """Gets the messages of a filter."""

    qos = 1
    wants_unordered = False
    resyncs = False  # it begins again if the node may have withheld messages, after a change of permissions

    @property
    def has_begun(self) -> bool:
        """Whether the call that has made it has returned."""
        return False

    def begin(self, messages: list[Message], position: Position) -> None:
        """The subscription has begun, on this connection. The messages lead to the retained state at the position."""

    def unordered_begin(self) -> None:
        """Unordered messages arrive from now on. This may come before or after begin."""

    def deliver(self, message: Message) -> None:
        """A later message has arrived."""

    def interrupt(self) -> None:
        """Messages are missing until the next begin."""

    def end(self, error: Error) -> None:
        """Nothing more will come."""


@dataclass
class Request:
    """A SUBSCRIBE whose retained messages are not complete yet."""

    listeners: list[Listener]
    ids: list[int] = field(default_factory=list)  # the first is that of the retained messages
    messages: list[Message] = field(default_factory=list)


@dataclass(eq=False)
class Route:
    filter: str
    waiting: list[Listener] = field(default_factory=list)  # for the next request, since a read must not see an older state
    request: Request | None = None  # one at a time, because a marker names only the filter
    live: list[Listener] = field(default_factory=list)
    ids: list[int] = field(default_factory=list)  # of the present subscription
    position: Position = (0, 0)  # the live listeners have all messages up to here
    stale: bool = False  # the node has sent a notice, and no request has followed it yet
    gets_notices: bool = False  # a request has asked for them, which holds even if it was refused
    denied: list[Listener] = field(default_factory=list)  # for the next notice

    def groups(self) -> list[list[Listener]]:
        return [self.live, self.request.listeners if self.request else [], self.waiting, self.denied]

    def listeners(self) -> list[Listener]:
        return [listener for group in self.groups() for listener in group]

    def interrupt_stale(self) -> None:
        """Make the listeners that a notice concerns wait for the next request."""
        interrupted = [listener for listener in self.live if listener.resyncs]
        for listener in interrupted:
            self.live.remove(listener)
            listener.interrupt()

        self.waiting += interrupted + self.denied
        self.denied = []

    def deliver(self, subscription: int, message: Message) -> None:
        if self.request and subscription in self.request.ids:
            self.request.messages.append(message)
            is_old = message.position is None or message.position <= self.position
            if subscription == self.request.ids[0] and message.retain and is_old:
                return

        self.position = max(self.position, message.position or self.position)
        if self.filter.startswith(SHARED) and self.live:
            self.live.append(self.live.pop(0))  # the members of a group take turns
            self.live[-1].deliver(message)
        else:
            for listener in self.live:
                listener.deliver(message)


class Routes(Part):
    earlier_ids = 0  # how many identifiers of replaced subscriptions a route still accepts

    def __init__(self, link: Link) -> None:
        self._link = link
        self._routes: dict[str, Route] = {}
        self._by_id: dict[int, Route] = {}
        self._early: deque[Message] = deque(maxlen=MAX_EARLY_DIRECT)  # direct messages that nobody has subscribed to yet
        self._warnings = Warnings()
        self._notified_on: Connection | None = None  # the latest connection that has brought a notice

    @property
    def link(self) -> Link:
        return self._link

    @property
    def stalled(self) -> bool:
        """Whether the node has no quorum, so that changes may be late. Any thread may read it."""
        connection = self._link.connection
        return connection is not None and connection.stalled.done()

    def add(self, filter: str, listener: Listener) -> None:
        route = self._routes.setdefault(filter, Route(filter))
        route.waiting.append(listener)
        self._advance(route)

    def remove(self, filter: str, listener: Listener) -> None:
        if route := self._routes.get(filter):
            for group in route.groups():
                if listener in group:
                    group.remove(listener)
            self._advance(route)

    def give_back(self, messages: list[Message]) -> None:
        """Pass on the direct messages that a removed listener has never shown to the program, if nobody else has got them."""
        for message in messages:
            if message.topic.startswith(DIRECT) and not self._direct_listeners(message):
                self._deliver_direct(message)

    def connected(self, connection: Connection) -> None:
        for route in list(self._routes.values()):
            self._advance(route)

    def received(self, connection: Connection, packet: Packet) -> None:
        connection.acknowledge(packet.id)
        message = packet.message()
        if message.topic == MARKER:
            marker = json.loads(message.payload)
            route = self._routes.get(marker["filter"])
            if route and marker.get("stale"):
                self._notified_on = connection
                route.stale = True
                self._advance(route)
            elif route:
                self._complete(route, (marker["index"], sys.maxsize))
        elif message.topic.startswith(DIRECT):
            self._deliver_direct(message)
        else:
            for subscription in packet.subscriptions:
                if route := self._by_id.get(subscription):
                    self._deliver(route, subscription, message)

    def disconnected(self) -> None:
        self._by_id.clear()
        for filter, route in self._routes.items():
            self._routes[filter] = Route(filter, waiting=route.listeners())
            for listener in route.live:
                listener.interrupt()

    def ended(self, error: Error) -> None:
        for route in self._routes.values():
            for listener in route.listeners():
                listener.end(error)
        self._routes.clear()

    def _advance(self, route: Route) -> None:
        connection = self._link.connection
        if route.stale:
            route.interrupt_stale()
        if route.request:  # a notice concerns its listeners too, once they have begun
            return

        route.stale = False
        if not route.listeners():
            self._routes.pop(route.filter, None)
            self._leave(route)
        elif route.waiting and connection:
            route.request = Request(route.waiting + route.denied)
            route.waiting = []
            route.denied = []
            self._subscribe(connection, route, route.request)

    def _leave(self, route: Route) -> None:
        self._forget(route.ids)
        if route.ids or route.gets_notices:
            self._unsubscribe(route.filter)

    def _subscribe(self, connection: Connection, route: Route, request: Request) -> None:
        snapshot = has_state(route.filter)
        if route.filter.startswith(DIRECT) or route.ids and not snapshot:
            request.ids, route.ids = route.ids, []  # the node sends these messages already
            self._complete(route, (0, 0))
            self._deliver_early()
            return

        def answered(answer: Packet) -> None:
            if answer.failed:
                self._refuse(route, request, answer.refusal(f"subscribe to {route.filter!r:.100}", connection.server))
            elif not snapshot:
                self._complete(route, (0, 0))

        def replaced(_: Packet) -> None:
            for listener in request.listeners:
                listener.unordered_begin()

        listeners = route.listeners()
        qos = max(listener.qos for listener in listeners)
        resync = RESYNC if any(listener.resyncs for listener in listeners) else []
        route.gets_notices = route.gets_notices or bool(resync)
        request.ids.append(connection.subscribe(route.filter, (SNAPSHOT if snapshot else LIVE) + resync, answered, qos))

        # A snapshot's subscription gets no unordered messages. Replacing it cancels neither retained messages nor marker.
        if snapshot and any(listener.wants_unordered for listener in listeners):
            request.ids.append(connection.subscribe(route.filter, LIVE + resync, replaced, qos, retained=False))
        self._by_id.update(dict.fromkeys(request.ids, route))

    def _unsubscribe(self, filter: str) -> None:
        if self._link.connection:
            self._link.connection.unsubscribe(filter)

    def _deliver(self, route: Route, subscription: int, message: Message) -> None:
        route.deliver(subscription, message)

    def _complete(self, route: Route, position: Position) -> None:
        request, route.request = route.request, None
        if not request:
            return

        self._forget(route.ids[self.earlier_ids:])
        route.ids = request.ids + route.ids[:self.earlier_ids]
        route.position = position
        route.live += request.listeners
        for listener in request.listeners:
            listener.begin(request.messages, position)
        self._advance(route)

    def _refuse(self, route: Route, request: Request, error: Error) -> None:
        route.request = None
        self._forget(request.ids)
        for listener in request.listeners:
            if error.code == NOT_AUTHORIZED and listener.resyncs and listener.has_begun and self._expects_notices():
                route.denied.append(listener)
                self._warnings.warn(f"a watch waits for its permission: {error}")
            else:
                listener.end(error)
        self._advance(route)

    def _expects_notices(self) -> bool:
        """Report whether the node will tell when a refused filter is worth another request."""
        return self._link.level >= RESYNC_LEVEL or self._notified_on is self._link.connection

    def _forget(self, ids: list[int]) -> None:
        for subscription in ids:
            self._by_id.pop(subscription, None)

    def _direct_listeners(self, message: Message) -> list[Listener]:
        routes = [route for route in self._routes.values() if route.filter.startswith(DIRECT)]
        return [listener for route in routes if topic_matches_sub(route.filter, message.topic) for listener in route.live]

    def _deliver_direct(self, message: Message) -> None:
        listeners = self._direct_listeners(message)
        for listener in listeners:
            listener.deliver(message)

        if not listeners:
            if len(self._early) == MAX_EARLY_DIRECT:
                log.warning("a direct message on %s is dropped; subscribe to $to/#", self._early[0].topic)
            self._early.append(message)

    def _deliver_early(self) -> None:
        for _ in range(len(self._early)):
            self._deliver_direct(self._early.popleft())

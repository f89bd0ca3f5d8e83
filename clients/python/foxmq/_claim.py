"""claim: a name that one client holds at a time."""

from __future__ import annotations

import asyncio
import copy
import json
import secrets
from typing import Callable

from ._caller import Event, Signal
from ._connection import Connection, ignore
from ._errors import ClaimLost, Error, Timeout, UnknownOutcome, log
from ._handle import Handle
from ._link import Link, Part
from ._loop import Loop, now, settle
from ._outbox import Outbox
from ._packets import Packet
from ._routes import Routes
from ._turns import Turns
from ._window import Window
from ._writer import AsyncWriter

PREFIX = "$foxmq/claim/"
STOP_MARGIN = 1.5  # the seconds before the end of its lease at which a holder is told to stop
CHECK_INTERVAL = 1  # the event loop's timers stand still while the machine is suspended


class Ticket:
    """A place in the line for a name, which becomes the claim. Other threads may read it."""

    def __init__(self, claims: Claims, name: str) -> None:
        self.name = name
        self.token = 0  # 0 while it waits
        self.held_on: Connection | None = None  # the connection that got the token
        self.error: ClaimLost | None = None
        self.lost = Signal()
        self.subscription = 0  # the identifier of its latest SUBSCRIBE
        self.keyless = 0  # the identifier of its SUBSCRIBE without the key; see Claims._resume
        self.timer: asyncio.TimerHandle | None = None
        self._claims = claims

        events = asyncio.get_running_loop()
        self.answered: asyncio.Future[None] = events.create_future()  # it waits or holds
        self.granted: asyncio.Future[None] = events.create_future()

    @property
    def resuming(self) -> bool:
        return not self.error and self.held_on is not None and self.held_on.error is not None

    def time_left(self) -> float:
        """Return for how long nobody else can hold the name, even if no node answers any more."""
        return self.held_on.confirmed + self._claims.lease - STOP_MARGIN - now() if self.held_on else 0

    def condition(self) -> str:
        return f"claim {self.token} {self.name}"

    def refused(self, server: str) -> ClaimLost:
        self._claims.lose(self, Error("the cluster has refused its token", server))
        assert self.error
        return copy.copy(self.error)


class Claims(Part):
    def __init__(self, link: Link, outbox: Outbox) -> None:
        self.lease = link.options.lease
        self._link = link
        self._outbox = outbox
        self._key = [("foxmq-resume", secrets.token_hex(16))]
        self._lines: dict[str, list[Ticket]] = {}  # a connection has one place for a name, which the first ticket uses
        self._vacant: set[str] = set()  # names that were released without a node's answer

    def enter(self, name: str) -> Ticket:
        ticket = Ticket(self, name)
        line = self._lines.setdefault(name, [])
        line.append(ticket)
        if len(line) > 1:
            settle(ticket.answered, None)
        elif self._link.connection:
            self._join(self._link.connection, ticket)
        return ticket

    async def release(self, ticket: Ticket) -> None:
        connection = self._link.connection
        answer = self.withdraw(ticket)
        if connection and answer and ticket.token:
            await connection.await_release(answer, ticket.name)

    def withdraw(self, ticket: Ticket) -> asyncio.Future[None] | None:
        """Like release, without waiting."""
        return self._end(ticket, Error("it was released"))

    def lose(self, ticket: Ticket, cause: Error) -> None:
        if not ticket.error:
            self._end(ticket, cause)
            if ticket.token:
                log.warning("%s", ticket.error)

    def connected(self, connection: Connection) -> None:
        # Resuming and releasing a name spares the next in line the lease.
        for name in self._vacant:
            connection.subscribe(PREFIX + name, self._key, ignore)
            connection.unsubscribe(PREFIX + name)
        self._vacant.clear()

        for ticket, *_ in self._lines.values():
            self._join(connection, ticket)

    def received(self, connection: Connection, packet: Packet) -> None:
        line = self._lines.get(packet.topic.removeprefix(PREFIX)) if packet.topic.startswith(PREFIX) else None
        if not line:
            return

        ticket = line[0]
        token = json.loads(packet.payload).get("token", 0)
        if ticket.keyless in packet.subscriptions:
            self._resume(connection, ticket, token)
        elif ticket.subscription not in packet.subscriptions:
            return
        elif token:
            self._grant(connection, ticket, token)
        elif ticket.token:
            self.lose(ticket, Error("the name has passed to another client", connection.server))
        settle(ticket.answered, None)

    def ended(self, error: Error) -> None:
        for line in list(self._lines.values()):
            for ticket in list(line):
                self._end(ticket, error)

    def _join(self, connection: Connection, ticket: Ticket) -> None:
        ticket.subscription = ticket.keyless = 0
        if ticket.token:
            ticket.keyless = self._subscribe(connection, ticket, [])
        else:
            ticket.subscription = self._subscribe(connection, ticket, self._key)

    def _resume(self, connection: Connection, ticket: Ticket, token: int) -> None:
        """Handle the answer to a SUBSCRIBE without the key.

        With the key, "held" would not tell a resumed claim from a name that others have held and released meanwhile.
        Without it, a name that is still kept for this client answers "waiting".
        """
        if token:
            self.lose(ticket, Error("the name was free while the client reconnected", connection.server))
        else:
            ticket.subscription = self._subscribe(connection, ticket, self._key)

    def _subscribe(self, connection: Connection, ticket: Ticket, key: list[tuple[str, str]]) -> int:
        def answered(answer: Packet) -> None:
            if answer.failed:
                self.lose(ticket, answer.refusal(f"subscribe to {PREFIX + ticket.name!r:.100}", connection.server))

        return connection.subscribe(PREFIX + ticket.name, key, answered)

    def _grant(self, connection: Connection, ticket: Ticket, token: int) -> None:
        ticket.token = token
        ticket.held_on = connection
        settle(ticket.granted, None)
        if not ticket.timer:
            self._check_lease(ticket)
        self._outbox.advance()

    def _check_lease(self, ticket: Ticket) -> None:
        left = ticket.time_left()
        if left > 0:
            ticket.timer = asyncio.get_running_loop().call_later(min(left, CHECK_INTERVAL), self._check_lease, ticket)
        else:
            self.lose(ticket, self._link.explain())

    def _end(self, ticket: Ticket, cause: Error) -> asyncio.Future[None] | None:
        """End a ticket. If a node must be told, return its answer."""
        if ticket.error:
            return None
        ticket.error = ClaimLost(f"the claim {ticket.name!r} has ended: {cause.cause}", cause.server)
        ticket.lost.set()
        settle(ticket.answered, cause)
        settle(ticket.granted, cause)
        if ticket.timer:
            ticket.timer.cancel()
        self._outbox.claims_changed()

        line = self._lines[ticket.name]
        was_first = line[0] is ticket
        line.remove(ticket)
        if not line:
            del self._lines[ticket.name]
        if not was_first:
            return None

        answer = self._leave(ticket)
        if line and self._link.connection:
            self._join(self._link.connection, line[0])
        return answer

    def _leave(self, ticket: Ticket) -> asyncio.Future[None]:
        answer: asyncio.Future[None] = asyncio.get_running_loop().create_future()

        def answered(_: Packet) -> None:
            self._vacant.discard(ticket.name)
            settle(answer, None)

        if ticket.token:
            self._vacant.add(ticket.name)
        if connection := self._link.connection:
            if ticket.token and not ticket.subscription:  # only a resumed name can be passed on
                connection.subscribe(PREFIX + ticket.name, self._key, ignore)
            connection.unsubscribe(PREFIX + ticket.name, answered)
        return answer


async def acquire(loop: Loop, claims: Claims, name: str, timeout: float, on_waiting: Callable[[], object] | None) -> Ticket:
    """Wait for a name, on the program's side. Leave the line if that fails."""
    action = f"claim {name!r:.100}"
    deadline = now() + timeout
    ticket: Ticket | None = None

    async def enter() -> Ticket:
        nonlocal ticket
        ticket = claims.enter(name)
        await ticket.answered
        return ticket

    def leave() -> None:
        if ticket:
            claims.withdraw(ticket)

    async def await_turn() -> None:
        try:
            await entered.granted
        except asyncio.CancelledError:
            server = loop.explain().server
            if loop.ended or not server:
                raise
            raise Timeout(f"cannot {action} within {timeout:.3g} s: it is held, or its last holder's lease runs", server) from None

    try:
        # A time-out of 0 asks whether the name is free, and that takes the node's answer.
        entered = await loop.call(action, timeout or None, enter)
        if not entered.token:
            if on_waiting:
                await loop.caller.invoke(on_waiting)
            await loop.call(action, max(deadline - now(), 0), await_turn)
        return entered
    except BaseException:
        loop.post(leave)
        raise


class AsyncClaim(AsyncWriter, Handle):
    """A name that this client holds. Its writes take effect only while it does. See Client.claim."""

    def __init__(self, loop: Loop, routes: Routes, outbox: Outbox, window: Window, turns: Turns, claims: Claims, ticket: Ticket) -> None:
        super().__init__(loop, routes, outbox, window, turns, ticket)
        self.name = ticket.name
        self._claims = claims
        self._ticket = ticket

    @property
    def token(self) -> int:
        """The fencing token. It rises with each holder, and when the claim is resumed."""
        return self._ticket.token

    @property
    def lost(self) -> Event:
        """Is set when the claim has ended for good, also by release."""
        return Event(self._ticket.lost)

    @property
    def held(self) -> bool:
        """Whether the claim is held now. It is false also while the client reconnects."""
        return not self._ticket.error and not self._ticket.resuming and self._ticket.time_left() > 0

    async def release(self, *, timeout: float | None = None) -> None:
        """Wait for the claim's writes of send, and pass the name to the next in line."""
        await self._loop.clean_up(f"release {self.name!r}", timeout, self._release)

    async def _release(self) -> None:
        try:
            await self._window.finished(self._ticket)
        except asyncio.CancelledError:
            self._claims.withdraw(self._ticket)
            raise UnknownOutcome(f"the release of {self.name!r:.100} goes on, without waiting for its writes") from None
        await self._claims.release(self._ticket)

    async def _leave(self, kind: type[BaseException] | None) -> None:
        await self.release()

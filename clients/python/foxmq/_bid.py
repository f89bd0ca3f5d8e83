"""own_first: a won bid that ends with its connection. Each new connection bids again, and may find that another client has won."""

from __future__ import annotations

import asyncio
import secrets

from ._caller import Event, Signal
from ._connection import Connection
from ._errors import Conflict, Error, Refused, UnknownOutcome, log
from ._handle import Handle
from ._link import Link, Part
from ._loop import Loop, settle
from ._outbox import Outbox
from ._packets import CORRELATION_DATA, string_property
from ._read import read
from ._routes import Routes
from ._write import FIRST, Write

LOOK_AGAIN_AFTER = 0.1


class Bids(Part):
    def __init__(self, loop: Loop, link: Link, routes: Routes, outbox: Outbox) -> None:
        self.loop = loop
        self.link = link
        self.routes = routes
        self.outbox = outbox
        self.open: set[Bidder] = set()
        self._running: dict[str, set[Bidder]] = {}  # by topic; also those that are withdrawn, but not gone yet

    async def place(self, topic: str, payload: bytes) -> Bidder | None:
        """Return the bidder if it has won."""
        # A bid whose caller has left may still win for a moment, and this one must not lose to it.
        if ending := [other.task for other in self._running.get(topic, ()) if other.lost.is_set()]:
            await asyncio.wait(ending)

        bidder = Bidder(self, topic, payload)
        self._running.setdefault(topic, set()).add(bidder)
        bidder.task.add_done_callback(lambda _: self._forget(bidder))
        try:
            await bidder.won
        except Conflict:
            return None
        except asyncio.CancelledError:
            bidder.withdraw()
            if sent_on := bidder.first_sent_on:
                raise UnknownOutcome(f"the bid on {topic!r:.100} has no answer, and is released if it wins", sent_on.server) from None
            raise
        return bidder

    def connected(self, connection: Connection) -> None:
        for bidder in self.open:
            bidder.wake.set()

    def _forget(self, bidder: Bidder) -> None:
        bidder.withdraw()
        self._running[bidder.topic].remove(bidder)
        if not self._running[bidder.topic]:
            del self._running[bidder.topic]


class Bidder:
    """Bids in the background, so that a win is also released if its caller has left."""

    def __init__(self, bids: Bids, topic: str, payload: bytes) -> None:
        self.topic = topic
        self.won: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.lost = Signal()  # any thread may use it
        self.wake = asyncio.Event()
        self.first_sent_on: Connection | None = None

        self._bids = bids
        self._payload = payload
        self._id = secrets.token_hex(16).encode()  # tells this bid's wins from those of others
        self._version = ""  # of the latest win
        self._won_on: Connection | None = None

        bids.open.add(self)
        self.task = bids.loop.spawn(self._keep())

    def withdraw(self) -> None:
        self._bids.open.discard(self)
        self.lost.set()
        self.wake.set()

    async def release(self) -> None:
        self.withdraw()

        # The deletion goes on after a time-out. Without a connection, the cluster deletes the bid by itself.
        if connection := self._bids.link.connection:
            await connection.await_release(self.task, self.topic)
        if self.task.done() and (refusal := self.task.result()):
            raise refusal

    @property
    def _is_held(self) -> bool:
        return self._won_on is not None and not self._won_on.error

    async def _keep(self) -> Refused | None:
        """Bid on each connection. Return the refusal of the release."""
        try:
            while not self.lost.is_set():
                self.wake.clear()
                if self._bids.link.connection and not self._is_held:
                    await self._place()
                else:
                    await self.wake.wait()
        except Error as error:
            if self._version and not self.lost.is_set() and not self._bids.loop.ended:
                log.warning("the bid on %r is lost: %s", self.topic, error)
            settle(self.won, error)

        return await self._delete() if self._is_held and not self._bids.loop.ended else None

    async def _place(self) -> None:
        # It has no foxmq-once: the win of an earlier attempt has ended with its connection.
        write = Write(FIRST + self.topic, self._payload, retain=True, user=[("foxmq-until", "connection")], idempotent=True)
        write.others = string_property(CORRELATION_DATA, self._id)
        self.first_sent_on = self.first_sent_on or self._bids.link.connection
        try:
            self._version = await self._bids.outbox.publish(write)
        except Conflict:
            if await self._has_rival():
                raise
            await asyncio.sleep(LOOK_AGAIN_AFTER)
        else:
            self._won_on = self._bids.link.connection
            settle(self.won, None)

    async def _has_rival(self) -> bool:
        """The cluster deletes an ended connection's values one by one, so a bid can lose to its own earlier win."""
        if self.first_sent_on and not self.first_sent_on.error:
            return True

        winner = (await read(self._bids.routes, [self.topic])).get(self.topic)
        return winner is not None and winner.correlation_data != self._id

    async def _delete(self) -> Refused | None:
        try:
            await self._bids.outbox.publish(Write(self.topic, retain=True, conditions=[self._version], idempotent=True))
        except (Conflict, UnknownOutcome):
            pass  # the bid was replaced, or ends with its connection
        except Refused as refusal:
            return refusal
        return None


class AsyncBid(Handle):
    """A won bid that the cluster deletes when its client goes. See Client.own_first."""

    def __init__(self, loop: Loop, bidder: Bidder) -> None:
        self.topic = bidder.topic
        self._loop = loop
        self._bidder = bidder

    @property
    def lost(self) -> Event:
        """Is set when the client stops bidding: after a release, or if it could not win again after a reconnect."""
        return Event(self._bidder.lost)

    async def release(self, *, timeout: float | None = None) -> None:
        """Delete the bid, unless it was replaced."""
        await self._loop.clean_up(f"release {self.topic!r}", timeout, self._bidder.release)

    async def _leave(self, kind: type[BaseException] | None) -> None:
        await self.release()

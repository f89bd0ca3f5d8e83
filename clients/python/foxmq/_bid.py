"""own_first: a won bid that ends with its connection. Each new connection bids again, and may find that another client has won."""

from __future__ import annotations

import asyncio

from ._caller import Event, Signal
from ._errors import Conflict, Error, Refused, UnknownOutcome, log
from ._handle import Handle
from ._link import Link
from ._loop import Loop, settle
from ._outbox import Outbox
from ._read import read
from ._routes import Routes
from ._write import FIRST, Write

LOOK_AGAIN_AFTER = 0.1


class Winner:
    """Places a bid, and keeps it until it is released or lost."""

    def __init__(self, loop: Loop, link: Link, routes: Routes, outbox: Outbox, topic: str, payload: bytes) -> None:
        self.topic = topic
        self.lost = Signal()  # any thread may use it
        self._loop = loop
        self._link = link
        self._routes = routes
        self._outbox = outbox
        self._payload = payload
        self._version = ""  # of the latest win
        self._released: asyncio.Future[None]  # this and the next are set by a win
        self._keeping: asyncio.Task[Refused | None]

    async def place(self) -> bool:
        """Report whether the bid has won."""
        try:
            won_on = await self._send()
        except Conflict:
            return False

        self._released = asyncio.get_running_loop().create_future()
        self._keeping = self._loop.spawn(self._keep(won_on))
        self._keeping.add_done_callback(lambda _: self.lost.set())
        return True

    def withdraw(self) -> None:
        self.lost.set()
        settle(self._released, None)

    async def release(self) -> None:
        self.withdraw()

        # The deletion goes on after a time-out. Without a connection, the cluster deletes the bid by itself.
        if connection := self._link.connection:
            await connection.await_release(self._keeping, self.topic)
        if self._keeping.done() and (refusal := self._keeping.result()):
            raise refusal

    async def _send(self) -> asyncio.Future[None] | None:
        """Bid, and return the end of the connection that has won, or None if that is past."""
        # A bid has no ID: the win of an earlier attempt has ended with its connection.
        write = Write(FIRST + self.topic, self._payload, retain=True, user=[("foxmq-until", "connection")], idempotent=True)
        self._version = await self._outbox.publish(write)
        return self._link.connection.ended if self._link.connection else None

    async def _keep(self, ended: asyncio.Future[None] | None) -> Refused | None:
        """Bid again after each connection. Return the refusal of the release."""
        while True:
            if ended:
                await asyncio.wait([ended, self._released], return_when=asyncio.FIRST_COMPLETED)
            if self._released.done():
                return await self._delete() if ended and not ended.done() else None

            try:
                ended = await self._renew()
            except Error as error:
                if not self._loop.ended and not self._released.done():
                    log.warning("the bid on %r is lost: %s", self.topic, error)
                return None

    async def _renew(self) -> asyncio.Future[None] | None:
        try:
            return await self._send()
        except Conflict:
            # The cluster deletes a connection's values one by one, so a bid can lose to its own earlier win.
            winner = (await read(self._routes, [self.topic])).get(self.topic)
            if winner and winner.version != self._version:
                raise
        await asyncio.sleep(LOOK_AGAIN_AFTER)
        return None

    async def _delete(self) -> Refused | None:
        try:
            await self._outbox.publish(Write(self.topic, retain=True, conditions=[self._version], idempotent=True))
        except (Conflict, UnknownOutcome):
            pass  # the bid was replaced, or ends with its connection
        except Refused as refusal:
            return refusal
        return None


class AsyncBid(Handle):
    """A won bid that the cluster deletes when its client goes. See Client.own_first."""

    def __init__(self, loop: Loop, winner: Winner) -> None:
        self.topic = winner.topic
        self._loop = loop
        self._winner = winner

    @property
    def lost(self) -> Event:
        """Is set when the bid has ended for good, also by release."""
        return Event(self._winner.lost)

    async def release(self, *, timeout: float | None = None) -> None:
        """Delete the bid, unless it was replaced."""
        await self._loop.clean_up(f"release {self.topic!r}", timeout, self._winner.release)

    async def _leave(self, kind: type[BaseException] | None) -> None:
        await self.release()

"""The client and its calls. foxmq.aio exports them as they are, and _blocking wraps them."""

from __future__ import annotations

import asyncio
import contextlib
import dataclasses
import itertools
import math
import secrets
import ssl
from typing import Awaitable, Callable, Iterable, Mapping, Union, cast

from . import _check as check
from . import _packets as packets
from ._bid import AsyncBid, Bidder, Bids
from ._caller import Caller, Tasks
from ._claim import PREFIX, AsyncClaim, Claims, acquire
from ._connection import GOODBYE_TIMEOUT
from ._errors import Closed, Error, Timeout
from ._handle import Handle, opens
from ._link import Link
from ._loop import Loop
from ._message import Message, Payload, Will
from ._options import File, Options, Password, parse_servers, tls_context
from ._outbox import Outbox
from ._owned import AsyncOwned, OwnedValues, Owner, check_value
from ._read import read
from ._request import Requests
from ._routes import SHARED, Routes
from ._session import Session
from ._subscription import AsyncSubscription, SubscriptionInbox
from ._turns import Turns
from ._warnings import Warnings
from ._watch import AsyncWatch, WatchInbox
from ._window import Window
from ._worker import INTERRUPT_GRACE, AsyncJob, AsyncWorker, Jobs, await_handlers, check_settings, current, queue_filter
from ._writer import AsyncWriter, Properties

AsyncPassword = Union[Password, Callable[[], Awaitable[Union[str, bytes]]]]

MAX_CONCURRENCY = 1024  # a queue's highest prefetch


@opens
async def connect(
    servers: str | Iterable[str],
    *,
    client_id: str | None = None,
    username: str | None = None,
    password: AsyncPassword = None,
    tls: bool | ssl.SSLContext = False,
    ca_file: File = None,
    cert_file: File = None,
    key_file: File = None,
    will: Will | None = None,
    keep_alive: int = 5,
    timeout: float = 30,
) -> AsyncClient:
    """Connect to the first server that has a quorum, and stay connected in the background. See foxmq.connect."""
    options = check_options(servers, client_id, username, password, tls, ca_file, cert_file, key_file, will, keep_alive)
    return await AsyncClient(options, timeout, Tasks())._start()


def check_options(
    servers: str | Iterable[str],
    client_id: str | None,
    username: str | None,
    password: AsyncPassword,
    tls: bool | ssl.SSLContext,
    ca_file: File,
    cert_file: File,
    key_file: File,
    will: Will | None,
    keep_alive: int,
) -> Options:
    if not (password is None or isinstance(password, (str, bytes)) or callable(password)):
        raise TypeError(f"password must be str, bytes or a function, not {type(password).__name__}")
    if will is not None:
        if not isinstance(will, Will):
            raise TypeError(f"will must be a foxmq.Will, not {type(will).__name__}")
        will = Will(check.topic(will.topic), check.payload(will.payload), bool(will.retain))
        check.integer(len(will.payload), "the length of a will", 0, check.MAX_STRING)

    return Options(
        servers=parse_servers(servers, tls_context(tls, ca_file, cert_file, key_file)),
        client_id=check.text(client_id or "", "client_id"),
        username=check.text(username or "", "username"),
        password=cast(Password, password),  # Caller.ask awaits the answer of a coroutine function
        will=will,
        keep_alive=check.integer(keep_alive, "keep_alive", 1, 65535),
    )


class AsyncClient(AsyncWriter, Handle):
    """A client of a cluster, made by connect. foxmq.Client describes the arguments of its calls."""

    def __init__(self, options: Options, timeout: float, caller: Caller) -> None:
        loop = Loop(timeout, caller)
        self._link = link = Link(loop, options, on_failure=loop.end)
        outbox = Outbox(loop, link)
        super().__init__(loop, Routes(link), outbox, Window(loop, outbox), Turns())
        self._claims = Claims(link, self._outbox)
        self._owned = OwnedValues(loop, link, self._outbox)
        self._bids = Bids(loop, link, self._routes, outbox)
        self._session = Session(loop, link, self._routes)
        self._requests = Requests(loop, self._session, outbox, options.username)
        self._workers: set[Jobs] = set()
        self._worker_numbers = itertools.count(1)
        self._worker_warnings = Warnings()

        # Subscriptions come before writes, so that they see what is sent again.
        link.parts = [self._claims, self._routes, self._outbox, self._window, self._owned, self._bids]
        loop.explain = link.explain

    async def _start(self) -> AsyncClient:
        try:
            await self._loop.call("connect", None, self._link.start)
        except BaseException:
            await self._end()
            raise
        return self

    @property
    def client_id(self) -> str:
        """The client ID, which stays the same over reconnects."""
        return self._link.options.client_id

    @property
    def server(self) -> str | None:
        """The server that the client is connected to, or None."""
        connection = self._link.connection
        return connection.server if connection else None

    async def flush(self, *, timeout: float | None = None) -> None:
        """Wait for all earlier writes of send. Raise the error of one that has failed, unless a call has raised it before."""
        await self._window.flush(timeout)

    async def request(
        self,
        topic: str,
        payload: Payload,
        *,
        expiry: float | None = None,
        properties: Properties | None = None,
        content_type: str | None = None,
        response_topic: str | None = None,
        timeout: float | None = None,
    ) -> Message:
        """Publish a request once, and return the first reply."""
        mailbox = self._requests.choose_topic(response_topic)
        key = secrets.token_hex(16).encode()
        write = self._write(
            topic, payload, expiry=expiry, properties=properties, content_type=content_type, response_topic=mailbox, correlation_data=key
        )
        return await self._loop.call(f"send a request to {topic!r:.100}", timeout, lambda: self._requests.ask(write, mailbox, key))

    async def get(self, topic: str, *, timeout: float | None = None) -> Message | None:
        """Return the retained value of a topic, or None. This sees every write that was acknowledged before, on any node."""
        found = await self.list(check.topic(topic), timeout=timeout)
        return next(iter(found.values()), None)

    async def list(self, filter: str, *, timeout: float | None = None) -> dict[str, Message]:
        """Like get, for all values that match a filter at one moment, by topic."""
        check.state_filter(filter)
        return await self._loop.call(f"read {filter!r:.100}", timeout, lambda: read(self._routes, [filter]))

    @opens
    async def subscribe(
        self, filter: str, *, on_gap: Callable[[], object] | None = None, session: bool = True, timeout: float | None = None
    ) -> AsyncSubscription:
        """Return an iterator of the filter's retained messages, and then of the new ones."""
        if on_gap is not None:
            self._loop.caller.check_function(on_gap, "on_gap")
        check.topic_filter(filter)
        kept = session and (filter.startswith(SHARED) or not filter.startswith("$"))
        action = f"subscribe to {filter!r:.100}"
        inbox = await self._loop.call(action, timeout, lambda: self._session.subscribe(filter, kept), SubscriptionInbox.withdraw)
        return AsyncSubscription(self._loop, inbox, on_gap)

    @opens
    async def watch(self, filter: str, *, timeout: float | None = None) -> AsyncWatch:
        """Return an iterator of the filter's retained values and their changes, once its state is complete."""
        inbox = WatchInbox(self._routes, check.state_filter(filter))
        await self._loop.call(f"watch {filter!r:.100}", timeout, inbox.open, lambda _: inbox.withdraw())
        return AsyncWatch(self._loop, inbox)

    @opens
    async def own(self, topic: str, value: Payload, *, timeout: float | None = None) -> AsyncOwned:
        """Retain a value that the cluster deletes when the connection ends, and write it again after each reconnect."""
        payload = check_value(value)
        owner = Owner()
        await self._loop.call(
            f"own {check.topic(topic)!r:.100}",
            timeout,
            lambda: self._owned.own(topic, owner, payload),
            undo=lambda replaced: self._owned.disown(topic, owner, replaced),
        )
        return AsyncOwned(self._loop, self._owned, topic, owner)

    async def own_first(self, topic: str, value: Payload, *, timeout: float | None = None) -> AsyncBid | None:
        """Like first, but a won bid ends with the connection, and is placed again after each reconnect. Return None if it has lost."""
        payload = check.payload(value)
        if not payload:
            raise ValueError("a bid must not be empty, because an empty value counts as absent")

        winner: Bidder | None = await self._loop.call(
            f"bid on {check.topic(topic)!r:.100}",
            timeout,
            lambda: self._bids.place(topic, payload),
            undo=lambda winner: winner.withdraw() if winner else None,
        )
        return AsyncBid(self._loop, winner) if winner else None

    @opens
    async def claim(self, name: str, *, on_waiting: Callable[[], object] | None = None, timeout: float | None = None) -> AsyncClaim:
        """Wait until this client holds the name, by default without a limit. A time-out of 0 takes only a free name."""
        if on_waiting is not None:
            self._loop.caller.check_function(on_waiting, "on_waiting")
        check.text(PREFIX + check.topic(name, "the name"), "the name")
        seconds = math.inf if timeout is None else check.seconds(timeout, "timeout")
        ticket = await acquire(self._loop, self._claims, name, seconds, on_waiting)
        return AsyncClaim(self._loop, self._routes, self._outbox, self._window, self._turns, self._claims, ticket)

    @opens
    async def work(
        self,
        queue: str,
        handler: Callable[[AsyncJob], object],
        *,
        filter: str | None = None,
        concurrency: int = 1,
        settings: Mapping[str, int] | None = None,
        client_id: str | None = None,
        timeout: float | None = None,
    ) -> AsyncWorker:
        """Join a queue, and call the handler for each job in a task of its own."""
        self._loop.caller.check_function(handler, "the handler")
        joined = queue_filter(queue, filter)
        terms = check_settings(settings or {})
        if client_id == self.client_id:
            raise ValueError("a worker has a connection of its own, so its client_id must differ from the client's")
        if client_id is None:
            client_id = f"{self.client_id}/work-{next(self._worker_numbers)}" if self._link.has_own_id else ""

        options = dataclasses.replace(
            self._link.side_options(check.text(client_id, "client_id")),
            receive_maximum=check.integer(concurrency, "concurrency", 1, MAX_CONCURRENCY),
            is_worker=True,
        )
        jobs = Jobs(self._loop, options, joined, terms, handler, self._worker_warnings)

        async def start() -> None:
            self._workers = {jobs, *(other for other in self._workers if not other.stopped.is_set())}
            self._loop.spawn(self._session.make_room_for(jobs.link, self._loop.seconds(timeout)))
            await jobs.start()

        await self._loop.call(f"join the queue {queue!r:.100}", timeout, start, lambda _: jobs.abort())
        self._loop.post(jobs.begin)
        return AsyncWorker(self._loop, jobs)

    async def close(self, *, timeout: float | None = None) -> None:
        """Give running jobs and the writes of send the time-out to finish, and disconnect. Then raise what flush would."""
        if self._loop.forked:  # the connections are the parent's
            return
        if current.get() in self._workers:  # a handler cannot wait for itself
            self._loop.caller.detach(lambda: self._close(timeout), "foxmq-close")
        else:
            await self._close(timeout)

    async def _close(self, timeout: float | None) -> None:
        try:
            with contextlib.suppress(Timeout):
                await self._loop.clean_up("close", timeout, self._finish)
        finally:
            await self._end()
        await await_handlers(self._workers)
        self._window.raise_unseen()

    async def _end(self) -> None:
        self._loop.end(Closed("the client is closed"))
        await self._loop.join(2 * GOODBYE_TIMEOUT)

    async def _finish(self) -> None:
        await asyncio.gather(*(jobs.stop() for jobs in self._workers))
        await self._window.finished()

    def _note_exit(self, kind: type[BaseException]) -> None:
        if issubclass(kind, Exception):  # the program has crashed, which is what a will is for
            self._link.goodbye = (packets.WITH_WILL, ())

    async def _leave(self, kind: type[BaseException] | None) -> None:
        if not kind:
            return await self.close()

        self._note_exit(kind)
        with contextlib.suppress(Error):  # a failed write is logged, and must not replace the program's exception
            await self.close(timeout=INTERRUPT_GRACE)

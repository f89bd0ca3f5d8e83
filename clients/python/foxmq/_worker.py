"""work: runs the jobs of a queue.

A worker has a connection of its own. Its Receive Maximum keeps it from hoarding jobs, and would hold up other messages.
And only the end of a connection returns a job without counting a failure.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import copy
import inspect
import math
from collections import OrderedDict, deque
from dataclasses import dataclass, field, replace
from typing import Any, Callable, Hashable, Iterable, Mapping, cast

from . import _check as check
from . import _packets as packets
from ._caller import Caller, Event, Signal, Tasks
from ._connection import PROBE, Connection
from ._errors import Closed, Error, Refused, Timeout, log
from ._handle import Handle
from ._link import Link, Part
from ._loop import Loop, now, settle
from ._message import Job
from ._options import Options
from ._packets import Packet
from ._routes import DIRECT, LIVE
from ._warnings import Warnings

SETTINGS = ("max-messages", "max-bytes", "expiry", "max-attempts", "prefetch", "backoff", "max-backoff", "ack-deadline")
SETTING_PREFIX = "foxmq-queue-"
DEFAULT_PREFETCH = 32
REMEMBERED_JOBS = 4096  # finished jobs whose acknowledgement may have been lost
MAX_WAITING_JOBS = 100_000  # only jobs at QoS 0 can be so many: the Receive Maximum does not limit them
INTERRUPT_GRACE = 1  # the seconds that running jobs get when an exception, such as Ctrl-C, leaves a with block
KEEP_JOBS = "foxmq-keep-jobs"
KEPT_JOBS_LEVEL = 9
STOPPING_LEVEL = 10  # from here on, a worker can keep its jobs without getting new ones
KEPT_SECONDS = 30  # how long the cluster keeps the jobs of a worker whose node has failed
REJOIN_SECONDS = 2
MISSING_QUEUE = "the queue does not exist, and the client may only join it"  # in a node's reason string

current: contextvars.ContextVar[Jobs | None] = contextvars.ContextVar("foxmq.jobs", default=None)  # set in a handler


@dataclass(frozen=True)
class AsyncJob(Job):
    """A job whose event returned is for tasks."""

    returned: Event = field(default_factory=lambda: Event(Signal()), repr=False, compare=False)  # type: ignore[assignment]


def queue_filter(queue: str, filter: str | None) -> str:
    if "/" in check.text(queue, "the queue"):
        raise ValueError(f"{queue!r:.100} is not a queue's name; write it as work('jobs', handler, filter='jobs/#')")
    named = f"$queue/{check.topic(queue, 'the queue')}"
    return check.text(named if filter is None else f"{named}/{check.topic_filter(filter)}", "the filter")


def check_settings(settings: Mapping[str, int]) -> dict[str, int]:
    for name, value in settings.items():
        if name not in SETTINGS:
            raise ValueError(f"{name!r} is not a setting of a queue; want one of {', '.join(SETTINGS)}")
        check.integer(value, name, 0, 1 << 63)
    return dict(settings)


def lacks_queue(refusal: Packet) -> bool:
    return refusal.code == packets.INVALID_FILTER or MISSING_QUEUE in refusal.reason()


@dataclass
class Delivery:
    job: Job  # its event returned is a Signal
    connection: Connection
    packet_id: int

    @property
    def key(self) -> Hashable:
        """What all deliveries of a job share. The time is part of it, because a restored cluster uses positions again."""
        return (self.job.position, self.job.properties.get("foxmq-time")) if self.job.position else id(self)


class Jobs(Part):
    """The jobs of one worker. It is made on the program's side, where the handlers are to run."""

    def __init__(
        self, loop: Loop, options: Options, filter: str, settings: dict[str, int], handler: Callable[[Any], object], warnings: Warnings
    ) -> None:
        self.filter = filter
        self.caller: Caller = type(loop.caller)()
        self.stopped = Signal()
        self.error: Error | None = None  # other threads may read it once stopped is set
        self._loop = loop
        self._link = Link(loop, options)
        self._link.parts = [self]
        self._queue = filter.split("/")[1]
        self._handler = handler
        self._warnings = warnings
        self._concurrency = options.receive_maximum
        self._given_settings = settings
        self._settings = {"prefetch": max(self._concurrency, DEFAULT_PREFETCH), **settings}

        self._begun = False
        self._stopping = False
        self._was_online_in_stop = False  # it has had a connection since it was told to stop
        self._keeps_jobs = False  # the cluster keeps the worker's jobs if its node fails
        self._stopping_on: Connection | None = None  # the latest connection on which it gets only those
        self._waiting: deque[Delivery] = deque()
        self._running: dict[Hashable, Delivery] = {}  # the latest delivery of each job
        self._handlers: set[asyncio.Future[bool]] = set()
        self._finished: OrderedDict[Hashable, None] = OrderedDict()
        self._unconfirmed: set[Hashable] = set()  # ended jobs that the cluster may still keep for this worker

    @property
    def link(self) -> Link:
        return self._link

    async def start(self) -> None:
        self._joined: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        try:
            await self._connect()
            await self._joined
        except BaseException:
            self._link.stop()
            raise

    def begin(self) -> None:
        """Run the jobs. They wait for this, so that no handler runs for a call of work that was cancelled."""
        self._begun = True
        self._advance()

    def abort(self) -> None:
        """Disconnect, which returns the jobs to the queue."""
        self._link.stop()

    async def begin_stop(self) -> None:
        """Take no more jobs, and disconnect when the present ones are finished."""
        connection = self._link.connection
        if connection and not self._stopping:
            # The level may have risen since the node has named it.
            self._take_no_more(connection, may_stay=self._link.level >= KEPT_JOBS_LEVEL)
        self._stopping = True
        self._return_waiting()
        self._give_up_if_unreachable()
        self._advance()

    async def stop(self) -> None:
        """Wait for the present jobs. If this is cancelled, they return to the queue."""
        await self.begin_stop()
        try:
            await self._link.wait()
        finally:
            self._link.stop()

    def connected(self, connection: Connection) -> None:
        if self._stopping:
            # An older node might take the request for an ordinary one, and send new jobs.
            self._take_no_more(connection, may_stay=self._link.level >= STOPPING_LEVEL)
            self._advance()
        else:
            self._join(connection)

    def received(self, connection: Connection, packet: Packet) -> None:
        delivery = Delivery(Job(**vars(packet.message()), returned=Signal()), connection, packet.id)
        if packet.topic.startswith(DIRECT) or delivery.key in self._finished:
            connection.acknowledge(packet.id)
        elif delivery.key in self._running:
            self._running[delivery.key] = replace(delivery, job=self._running[delivery.key].job)  # which the handler has
        elif connection is self._stopping_on and delivery.key in self._unconfirmed:  # it has failed, and its retry must not wait
            connection.acknowledge(packet.id, packets.FAILURE)
        elif not packet.id and len(self._waiting) >= MAX_WAITING_JOBS:
            log.error("the job %s is dropped, because too many wait; publish jobs at QoS 1", packet.topic)
        elif not packet.id or not self._stopping:
            self._waiting.append(delivery)
            self._advance()

    def disconnected(self) -> None:
        self._return_waiting()
        lost = {delivery.connection for delivery in self._running.values()}
        delay = KEPT_SECONDS if self._keeps_jobs else 0
        asyncio.get_running_loop().call_later(delay, self._signal_returned, lambda connection: connection in lost)

    def unreachable(self) -> None:
        self._give_up_if_unreachable()

    def ended(self, error: Error) -> None:
        if not self._running:
            self._link.goodbye = (packets.SUCCESS, [("foxmq-unstarted", "1")])
        self._signal_returned(lambda _: True)
        self._waiting.clear()
        for handler in self._handlers:
            handler.cancel()

        self.error = self.error or error
        settle(self._joined, self.error)
        self.stopped.set()

    async def _connect(self) -> None:
        need = f"a worker needs a connection of its own, with the client ID {self._link.options.client_id or 'that the node assigns'}"
        try:
            await self._link.start()
        except Refused as error:
            raise type(error)(f"{error.cause}; {need}: allow that, or pass client_id to work", error.server, error.code) from None
        except asyncio.CancelledError:
            raise copy.copy(self._loop.ended) or Timeout(f"{need}, but {self._link.explain()}") from None

    def _join(self, connection: Connection) -> None:
        def answered(answer: Packet) -> None:
            if not answer.failed:
                self._warn_of_settings(answer)
                settle(self._joined, None)
                self._confirm(connection)
                return

            error = answer.refusal(f"join {self.filter!r:.100}", connection.server)
            if self._joined.done() and lacks_queue(answer):
                log.warning("a worker waits for its queue: %s", error)
                asyncio.get_running_loop().call_later(REJOIN_SECONDS, self._rejoin, connection)
                return

            self.error = error
            if self._joined.done():
                log.error("a worker has stopped: %s", self.error)
            self._link.stop()

        self._keeps_jobs = self._link.level >= KEPT_JOBS_LEVEL
        settings = [(SETTING_PREFIX + name, str(value)) for name, value in self._settings.items()]
        connection.subscribe(self.filter, [*LIVE, ("foxmq-job", "1"), (KEEP_JOBS, "1"), *settings], answered)

    def _rejoin(self, connection: Connection) -> None:
        if self._link.connection is connection and not self._stopping and not self.stopped.is_set():
            self._join(connection)

    def _warn_of_settings(self, suback: Packet) -> None:
        """The packet has the queue's values of those settings that differ."""
        in_force = {name: suback.user.get(SETTING_PREFIX + name) for name in self._settings}
        ignored = [f"{name} is {in_force[name]}, not {value}" for name, value in self._given_settings.items() if in_force[name]]
        if ignored:
            self._warnings.warn(f"the queue {self._queue!r} keeps its settings: {'; '.join(ignored)}; change them with `foxmq queue set`")

        prefetch = in_force["prefetch"] or str(self._settings["prefetch"])
        if prefetch.isdecimal() and int(prefetch) < self._concurrency:
            cause = f"the queue {self._queue!r} has a prefetch of {prefetch}, below the concurrency of {self._concurrency}"
            self._warnings.warn(f"{cause}, so fewer jobs run at once; raise it with `foxmq queue set`")

    def _take_no_more(self, connection: Connection, may_stay: bool) -> None:
        """Stay a worker for the present jobs alone, so that they outlast a reconnect. Otherwise leave the queue."""
        def leave() -> None:
            self._keeps_jobs = False
            connection.unsubscribe(self.filter)

        def answered(answer: Packet) -> None:
            if answer.failed or answer.user.get(KEEP_JOBS) != "only":
                leave()
                self._advance()
            else:
                self._stopping_on = connection
                self._confirm(connection)

        if not connection.error:
            self._was_online_in_stop = True
        if may_stay and (self._running or self._unconfirmed):
            # With the name alone, this cannot create a queue that was removed.
            connection.subscribe(f"$queue/{self._queue}", [*LIVE, ("foxmq-job", "1"), (KEEP_JOBS, "only")], answered)
        else:
            leave()

    def _confirm(self, connection: Connection) -> None:
        """Learn which jobs were kept. After SUBACK, they come before the answer to the next ordered request."""
        ended = list(self._unconfirmed)

        def answered(_: Packet) -> None:
            self._signal_returned(lambda other: other is not connection)
            self._forget_unconfirmed(ended)

        if self._running or ended:
            connection.unsubscribe(PROBE, answered)

    def _forget_unconfirmed(self, keys: list[Hashable]) -> None:
        self._unconfirmed.difference_update(keys)
        self._advance()

    def _signal_returned(self, is_lost: Callable[[Connection], bool]) -> None:
        """Tell the handlers whose jobs have last come on a lost connection."""
        for delivery in self._running.values():
            if delivery.packet_id and is_lost(delivery.connection):
                delivery.job.returned.set()

    def _return_waiting(self) -> None:
        """Forget the jobs that the queue will send again. It counts those at QoS 0 as finished."""
        self._waiting = deque(delivery for delivery in self._waiting if not delivery.packet_id)

    def _advance(self) -> None:
        while self._begun and self._waiting and len(self._running) < self._concurrency:
            self._start(self._waiting.popleft())

        # A kept job whose acknowledgement was lost would run again on another worker.
        owes_acknowledgements = self._keeps_jobs and self._unconfirmed
        if self._stopping and not self._running and not owes_acknowledgements:
            self._link.stop()

    def _start(self, delivery: Delivery) -> None:
        def ended(handler: asyncio.Future[bool]) -> None:
            self._handlers.discard(handler)
            if not handler.cancelled():
                self._finish(delivery.key, not handler.exception() and handler.result())

        try:
            handler = self.caller.start(lambda: self._handle(delivery.job), "foxmq-job")
        except Closed as error:
            log.error("a worker has stopped: %s", error)
            self._waiting.clear()
            self.abort()
            return

        self._running[delivery.key] = delivery
        self._handlers.add(handler)
        handler.add_done_callback(ended)

    async def _handle(self, job: Job) -> bool:
        """Run in the job's thread or task, and report whether the job is done."""
        current.set(self)
        in_task = isinstance(self.caller, Tasks)
        if in_task:
            fields: dict[str, Any] = {**vars(job), "returned": Event(cast(Signal, job.returned))}
            job = AsyncJob(**fields)

        try:
            if inspect.isawaitable(await self.caller.invoke(self._handler, job)):
                remedy = "await it" if in_task else "run that in the handler, or connect with foxmq.aio"
                raise TypeError(f"the handler has returned an awaitable; {remedy}")
        except SystemExit:
            log.warning("the worker stops, because the handler of %s has exited", job.topic)
            await self._loop.clean_up("stop", math.inf, self.begin_stop)
            return False
        except BaseException as error:
            if not (isinstance(error, asyncio.CancelledError) and job.returned.is_set()):
                log.exception("the job %s has failed at attempt %d", job.topic, job.attempt)
            if not isinstance(error, Exception):  # Ctrl-C must reach the program's event loop
                raise
            return False
        return True

    def _finish(self, key: Hashable, done: bool) -> None:
        delivery = self._running.pop(key)
        delivery.connection.acknowledge(delivery.packet_id, packets.SUCCESS if done else packets.FAILURE)

        if done and delivery.job.position:
            self._finished[key] = None
            if len(self._finished) > REMEMBERED_JOBS:
                self._finished.popitem(last=False)

        if delivery.packet_id and (self._stopping or delivery.connection.error):
            self._await_confirmation(key)
        self._advance()

    def _await_confirmation(self, key: Hashable) -> None:
        """Keep the worker from disconnecting until the cluster has a job's acknowledgement, or has returned the job."""
        self._unconfirmed.add(key)
        asyncio.get_running_loop().call_later(KEPT_SECONDS, self._give_up, key)
        if self._stopping_on and not self._stopping_on.error:
            self._confirm(self._stopping_on)
        self._give_up_if_unreachable()

    def _give_up_if_unreachable(self) -> None:
        """A program that is stopped during an outage expects to end, so it does not wait for a node to come back."""
        if self._stopping and not self._was_online_in_stop and self._link.is_unreachable:
            for key in list(self._unconfirmed):
                self._give_up(key)

    def _give_up(self, key: Hashable) -> None:
        if key in self._unconfirmed and self._stopping and self._keeps_jobs and not self.stopped.is_set():
            cause = "no node has confirmed the end of its jobs"
            self._warnings.warn(f"a worker of the queue {self._queue!r} stops, but {cause}, so they may run again")
        self._forget_unconfirmed([key])


async def await_handlers(workers: Iterable[Jobs]) -> None:
    """From the program's side, give the cancelled handlers of stopped workers a moment to clean up."""
    deadline = now() + INTERRUPT_GRACE
    for jobs in workers:
        await jobs.caller.wait(jobs.stopped, max(deadline - now(), 0))
        await jobs.caller.wait(jobs.caller.idle, max(deadline - now(), 0))


class AsyncWorker(Handle):
    """Runs the jobs of a queue in the background. See Client.work."""

    def __init__(self, loop: Loop, jobs: Jobs) -> None:
        self._loop = loop
        self._jobs = jobs

    async def wait(self, timeout: float | None = None) -> None:
        """Return when the worker or its client was stopped. Raise the error if one has stopped it."""
        if not await self._loop.caller.wait(self._jobs.stopped, timeout):
            raise Timeout(f"the worker of {self._jobs.filter!r} is still running")
        if self._jobs.error and not isinstance(self._jobs.error, Closed):
            raise copy.copy(self._jobs.error)

    async def stop(self, *, timeout: float | None = None) -> None:
        """Take no more jobs, and wait for the running ones, by default without a limit. In a handler, do not wait.

        After the time-out, or if this is cancelled, the unfinished jobs return to the queue, and their tasks are cancelled.
        """
        in_handler = current.get() is self._jobs
        stop = self._jobs.begin_stop if in_handler else self._jobs.stop
        with contextlib.suppress(Timeout):
            await self._loop.clean_up("stop", math.inf if timeout is None else timeout, stop)
        if not in_handler:
            await await_handlers([self._jobs])

    async def _leave(self, kind: type[BaseException] | None) -> None:
        await self.stop(timeout=INTERRUPT_GRACE if kind else None)

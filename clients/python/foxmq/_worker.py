"""work: runs the jobs of a queue.

A worker has a connection of its own. Its Receive Maximum keeps it from hoarding jobs, and would hold up other messages.
And only the end of a connection returns a job without counting a failure.
"""

from __future__ import annotations

import asyncio
import contextlib
import copy
import inspect
import math
import threading
from collections import OrderedDict, deque
from dataclasses import dataclass, replace
from typing import Callable, Hashable, Mapping

from . import _check as check
from . import _packets as packets
from ._connection import PROBE, Connection
from ._errors import Closed, Error, Refused, Timeout, log
from ._link import Link, Part
from ._loop import Loop, for_threading, in_thread, settle
from ._message import Job
from ._options import Options
from ._packets import Packet
from ._routes import DIRECT, LIVE

Handler = Callable[[Job], object]

SETTINGS = ("max-messages", "max-bytes", "expiry", "max-attempts", "prefetch", "backoff", "max-backoff", "ack-deadline")
REMEMBERED_JOBS = 4096  # finished jobs whose acknowledgement may have been lost
MAX_WAITING_JOBS = 100_000  # only jobs at QoS 0 can be so many: the Receive Maximum does not limit them
INTERRUPT_GRACE = 1  # the seconds that running jobs get when an exception, such as Ctrl-C, leaves a with block
KEPT_JOBS_LEVEL = 9
KEPT_SECONDS = 30  # how long the cluster keeps the jobs of a worker whose node has failed
REJOIN_SECONDS = 2
MISSING_QUEUE = "the queue does not exist, and the client may only join it"  # in a node's reason string

current = threading.local()  # has the attribute jobs in a handler's thread


def queue_filter(queue: str, filter: str | None) -> str:
    if "/" in check.text(queue, "the queue"):
        raise ValueError(f"{queue!r:.100} is not a queue's name; write it as work('jobs', handler, filter='jobs/#')")
    named = f"$queue/{check.topic(queue, 'the queue')}"
    return check.text(named if filter is None else f"{named}/{check.topic_filter(filter)}", "the filter")


def queue_settings(settings: Mapping[str, int]) -> list[tuple[str, str]]:
    for name, value in settings.items():
        if name not in SETTINGS:
            raise ValueError(f"{name!r} is not a setting of a queue; want one of {', '.join(SETTINGS)}")
        check.integer(value, name, 0, 1 << 63)
    return [(f"foxmq-queue-{name}", str(value)) for name, value in settings.items()]


def lacks_queue(refusal: Packet) -> bool:
    return refusal.code == packets.INVALID_FILTER or MISSING_QUEUE in refusal.reason()


@dataclass
class Delivery:
    job: Job
    connection: Connection
    packet_id: int

    @property
    def key(self) -> Hashable:
        """What all deliveries of a job share. The time is part of it, because a restored cluster uses positions again."""
        return (self.job.position, self.job.properties.get("foxmq-time")) if self.job.position else id(self)


class Jobs(Part):
    def __init__(self, loop: Loop, options: Options, filter: str, settings: list[tuple[str, str]], handler: Handler) -> None:
        self.filter = filter
        self.stopped = threading.Event()
        self.error: Error | None = None  # other threads may read it once stopped is set
        self._loop = loop
        self._link = Link(loop, options)
        self._link.parts = [self]
        self._settings = settings
        self._handler = handler
        self._concurrency = options.receive_maximum
        self._stopping = False
        self._waiting: deque[Delivery] = deque()
        self._running: dict[Hashable, Delivery] = {}  # the latest delivery of each job
        self._finished: OrderedDict[Hashable, None] = OrderedDict()

    async def start(self) -> None:
        self._joined: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        try:
            await self._connect()
            await self._joined
        except BaseException:
            self._link.stop()
            raise

    async def begin_stop(self) -> None:
        """Take no more jobs, and disconnect when the present ones are finished."""
        if not self._stopping and self._link.connection:
            self._link.connection.unsubscribe(self.filter)
        self._stopping = True
        self._return_waiting()
        self._advance()

    async def stop(self) -> None:
        """Wait for the present jobs. If this is cancelled, they return to the queue."""
        await self.begin_stop()
        try:
            await self._link.wait()
        finally:
            self._link.stop()

    def connected(self, connection: Connection) -> None:
        def answered(answer: Packet) -> None:
            if not answer.failed:
                settle(self._joined, None)
                if self._running:  # kept jobs come before the answer to the next ordered request
                    connection.unsubscribe(PROBE, lambda _: self._signal_returned(lambda other: other is not connection))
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

        connection.subscribe(self.filter, [*LIVE, ("foxmq-job", "1"), ("foxmq-keep-jobs", "1"), *self._settings], answered)

    def received(self, connection: Connection, packet: Packet) -> None:
        delivery = Delivery(Job(**vars(packet.message())), connection, packet.id)
        if packet.topic.startswith(DIRECT) or delivery.key in self._finished:
            connection.acknowledge(packet.id)
        elif delivery.key in self._running:
            self._running[delivery.key] = replace(delivery, job=self._running[delivery.key].job)  # which the handler has
        elif not packet.id and len(self._waiting) >= MAX_WAITING_JOBS:
            log.error("the job %s is dropped, because too many wait; publish jobs at QoS 1", packet.topic)
        elif not packet.id or not self._stopping:
            self._waiting.append(delivery)
            self._advance()

    def disconnected(self) -> None:
        self._return_waiting()
        lost = {delivery.connection for delivery in self._running.values()}
        kept = self._link.level >= KEPT_JOBS_LEVEL and not self._stopping
        asyncio.get_running_loop().call_later(KEPT_SECONDS if kept else 0, self._signal_returned, lambda connection: connection in lost)

    def ended(self, error: Error) -> None:
        if not self._running:
            self._link.goodbye = (packets.SUCCESS, [("foxmq-unstarted", "1")])
        self._signal_returned(lambda _: True)
        self._waiting.clear()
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

    def _rejoin(self, connection: Connection) -> None:
        if self._link.connection is connection and not self._stopping and not self.stopped.is_set():
            self.connected(connection)

    def _signal_returned(self, is_lost: Callable[[Connection], bool]) -> None:
        """Tell the handlers whose jobs have last come on a lost connection."""
        for delivery in self._running.values():
            if delivery.packet_id and is_lost(delivery.connection):
                delivery.job.returned.set()

    def _return_waiting(self) -> None:
        """Forget the jobs that the queue will send again. It counts those at QoS 0 as finished."""
        self._waiting = deque(delivery for delivery in self._waiting if not delivery.packet_id)

    def _advance(self) -> None:
        while self._waiting and len(self._running) < self._concurrency:
            self._start(self._waiting.popleft())
        if self._stopping and not self._running:
            self._link.stop()

    def _start(self, delivery: Delivery) -> None:
        self._running[delivery.key] = delivery
        outcome = in_thread(lambda: self._handle(delivery.job), "foxmq-job")
        outcome.add_done_callback(lambda _: self._finish(delivery.key, outcome.result()))

    def _handle(self, job: Job) -> bool:
        """Run in the job's thread, and report whether the job is done."""
        current.jobs = self
        try:
            if inspect.isawaitable(self._handler(job)):
                raise TypeError("the handler has returned an awaitable; run that in the handler, with asyncio.run")
        except SystemExit:
            log.warning("the worker stops, because the handler of %s has exited", job.topic)
            self._loop.clean_up("stop", math.inf, self.begin_stop)
            return False
        except BaseException:
            log.exception("the job %s has failed at attempt %d", job.topic, job.attempt)
            return False
        return True

    def _finish(self, key: Hashable, done: bool) -> None:
        delivery = self._running.pop(key)
        delivery.connection.acknowledge(delivery.packet_id, packets.SUCCESS if done else packets.FAILURE)

        if done and delivery.job.position:
            self._finished[key] = None
            if len(self._finished) > REMEMBERED_JOBS:
                self._finished.popitem(last=False)
        self._advance()


class Worker:
    """Runs the jobs of a queue in the background. See Client.work."""

    def __init__(self, loop: Loop, jobs: Jobs) -> None:
        self._loop = loop
        self._jobs = jobs

    def wait(self, timeout: float | None = None) -> None:
        """Return when the worker or its client was stopped. Raise the error if one has stopped it."""
        if not self._jobs.stopped.wait(for_threading(timeout)):
            raise Timeout(f"the worker of {self._jobs.filter!r} is still running")
        if self._jobs.error and not isinstance(self._jobs.error, Closed):
            raise copy.copy(self._jobs.error)

    def stop(self, *, timeout: float | None = None) -> None:
        """Take no more jobs, and wait for the running ones, by default without a limit. In a handler, do not wait.

        After the time-out, the unfinished jobs return to the queue, although their handlers go on.
        """
        in_handler = getattr(current, "jobs", None) is self._jobs
        with contextlib.suppress(Timeout):
            self._loop.clean_up("stop", math.inf if timeout is None else timeout, self._jobs.begin_stop if in_handler else self._jobs.stop)

    def __enter__(self) -> Worker:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self.stop(timeout=INTERRUPT_GRACE if kind else None)

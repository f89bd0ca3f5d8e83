"""Sends writes in their order, and again after a reconnect, so that each takes effect at most once.

A write whose answer is lost may have been refused, and a later one applied. Another attempt would then break the order. So
after a reconnect, probes first ask which writes have taken effect.
"""

from __future__ import annotations

import asyncio
import copy
import functools
import itertools
import secrets
from collections import OrderedDict, deque
from dataclasses import dataclass, field
from typing import Callable

from . import _packets as packets
from ._connection import Connection
from ._errors import Error, Refused, UnknownOutcome
from ._link import Link, Part
from ._loop import Loop, now, settle
from ._message import position_of, version_of
from ._packets import Packet
from ._warnings import Warnings
from ._write import Write

ID_LIFETIME = 120  # seconds for which the cluster remembers the ID of a write
ONCE_WINDOW = 100  # seconds for which a write may be sent again
MAX_DROP_WARNINGS = 8  # in each period
NOT_REMEMBERED = "the connection was lost, and the cluster would not recognise a repetition"


@dataclass(eq=False)
class Entry:
    write: Write
    on_outcome: Callable[[Entry, str | Error], None] | None = None  # called before outcome is set
    ordered: bool = False  # its caller can begin a later write meanwhile, which must not overtake it
    outcome: str | Error | None = None  # the version, or the failure; any thread may read it
    once: str | None = None  # the ID of all attempts
    without_id: bool = False  # the cluster may have had no room for it
    number: int = 0  # in the order of the calls
    first_sent: float | None = None  # None while no attempt can have taken effect
    repeated: bool = False  # the answer to an earlier attempt was lost
    server: str = ""  # of the latest attempt
    slow_upload: str = ""  # see Connection; from any attempt
    dropped: str = ""  # why a queue has dropped it
    waiters: list[asyncio.Future[None]] = field(default_factory=list)

    @property
    def remembered(self) -> bool:
        """Whether the cluster would still recognise an earlier attempt that has taken effect."""
        return bool(self.once) and self.first_sent is not None and now() - self.first_sent <= ONCE_WINDOW

    def unknown_outcome(self, cause: str) -> UnknownOutcome:
        if self.slow_upload not in cause:
            cause += self.slow_upload
        return UnknownOutcome(f"the outcome of the attempt to {self.write.action} is unknown: {cause}", self.server)

    def finish(self, outcome: str | Error) -> None:
        if self.outcome is not None:
            return

        if self.on_outcome:
            self.on_outcome(self, outcome)
        self.outcome = outcome
        for waiter in self.waiters:
            settle(waiter, None)

    async def finished(self) -> None:
        if self.outcome is not None:
            return

        waiter: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self.waiters.append(waiter)
        try:
            await waiter
        finally:
            self.waiters.remove(waiter)

    def result(self) -> str:
        assert self.outcome is not None
        if isinstance(self.outcome, Error):
            raise copy.copy(self.outcome)
        return self.outcome


class Outbox(Part):
    def __init__(self, loop: Loop, link: Link) -> None:
        self._loop = loop
        self._link = link
        self._waiting: OrderedDict[Entry, None] = OrderedDict()
        self._at_qos_0: OrderedDict[Entry, None] = OrderedDict()  # these wait for no answers, and may need no quorum
        self._in_flight: dict[Entry, None] = {}
        self._without_room: dict[Entry, Error] = {}  # refused, perhaps only for their IDs; see _retry_without_ids
        self._unprobed: deque[Entry] = deque()  # these are also in _waiting or _given_up
        self._given_up: set[Entry] = set()  # an answer or a probe can still tell whether they have taken effect
        self._probes_in_flight = 0
        self._numbers = itertools.count(1)
        self._newest = 0  # the highest number among the finished writes that may have taken effect
        self._spare_ids_until = 0.0
        self._id_prefix = secrets.token_hex(12)
        self._id_numbers = itertools.count()
        self._connection: Connection | None = None  # the latest
        self._drops = 0
        self._drop_warnings = Warnings(MAX_DROP_WARNINGS)

    async def publish(self, write: Write, ordered: bool = False) -> str:
        """Return the version of the write."""
        entry = Entry(write, ordered=ordered)
        self.add([entry])
        try:
            await entry.finished()
        except asyncio.CancelledError:
            was_unsent = entry.outcome is None and entry.first_sent is None
            self.give_up(entry, Error("the call has ended"))
            if was_unsent:
                raise
        return entry.result()

    def add(self, entries: list[Entry]) -> None:
        for entry in entries:
            entry.number = next(self._numbers)
            write = entry.write
            if write.fence and write.fence.error:
                entry.finish(write.fence.error)
            elif write.qos:
                self._waiting[entry] = None
            else:
                self._at_qos_0[entry] = None
        self.advance()

    def give_up(self, entry: Entry, if_unsent: Error) -> None:
        """Fail a write that has no outcome yet, and make no further attempt."""
        if entry.outcome is not None:
            return

        self._waiting.pop(entry, None)
        self._at_qos_0.pop(entry, None)
        if entry.first_sent is None:
            entry.finish(if_unsent)
        else:
            self._given_up.add(entry)
            entry.finish(entry.unknown_outcome((self._loop.ended or self._link.explain()).cause))
        self.advance()

    def advance(self) -> None:
        """Send the waiting writes, as far as the connection has room."""
        connection = self._link.connection
        if not connection or connection.error or connection.congested or self._loop.ended:
            return

        self._send_probes(connection)
        while entry := self._take(connection):
            try:
                self._send(connection, entry)
            except Error as error:
                if entry.first_sent is None:
                    entry.finish(error)
                else:
                    self._finish_unknown(entry, error.cause)

    def claims_changed(self) -> None:
        """Fail the unsent writes of claims that have ended, and send those of resumed ones."""
        for entry in list(self._waiting):
            fence = entry.write.fence
            if fence and fence.error and entry.first_sent is None:
                del self._waiting[entry]
                entry.finish(fence.error)
        self.advance()

    def connected(self, connection: Connection) -> None:
        self._connection = connection
        connection.on_writable = self.advance
        self.advance()

    def disconnected(self) -> None:
        for entry in reversed(self._in_flight):
            if self._connection and self._connection.slow_upload:
                entry.slow_upload = self._connection.slow_upload
            self._put_back(entry)
        self._in_flight.clear()

        # One of those may have taken effect.
        self._fail_overtaken()
        self._retry_without_ids()

        self._unprobed = deque(self._worth_probing())
        self._probes_in_flight = 0
        self._given_up.intersection_update(self._unprobed)

    def _worth_probing(self) -> list[Entry]:
        """Return the writes that may have taken effect, if another attempt could break the order."""
        first = next((entry for entry in self._waiting if entry.ordered), None)
        unanswered = sorted([*self._waiting, *self._given_up], key=lambda entry: entry.number)
        in_doubt = [entry for entry in unanswered if entry.first_sent is not None and not entry.write.idempotent]
        if first and in_doubt and first.number < max(in_doubt[-1].number, self._newest):
            return in_doubt
        return []

    def _send_probes(self, connection: Connection) -> None:
        while self._unprobed and self._probes_in_flight < connection.receive_maximum:
            entry = self._unprobed.popleft()
            if entry.once:
                packet_id = connection.free_packet_id()
                connection.send(entry.write.encode_probe(packet_id, entry.once), packet_id, functools.partial(self._probed, entry))
                self._probes_in_flight += 1
            else:
                self._waiting.pop(entry, None)
                self._finish_unknown(entry, NOT_REMEMBERED)

    def _probed(self, entry: Entry, answer: Packet) -> None:
        self._probes_in_flight -= 1
        self._given_up.discard(entry)
        if "foxmq-repeated" in answer.user:
            self._waiting.pop(entry, None)
            self._succeeded(entry, answer)
        elif entry.remembered:  # after the link's probe, no earlier attempt can still take effect
            entry.first_sent = None
        else:
            self._waiting.pop(entry, None)
            self._finish_unknown(entry, NOT_REMEMBERED)
        self.advance()

    def _take(self, connection: Connection) -> Entry | None:
        """Remove the next write that can be sent. A node without a quorum would only leave its outcome unknown."""
        if self._at_qos_0 and (connection.stalled.done() or self._is_next(next(iter(self._at_qos_0)))):
            return self._at_qos_0.popitem(last=False)[0]
        if not self._waiting or self._without_room or self._probes_in_flight:
            return None
        if len(self._in_flight) >= connection.receive_maximum or connection.stalled.done():
            return None

        entry = next(iter(self._waiting))
        if entry.write.fence and entry.write.fence.resuming:
            return None

        # The attempts without IDs show whether later writes should have one. A mix would let some overtake others.
        if self._in_flight and next(reversed(self._in_flight)).without_id and not entry.without_id:
            return None
        return self._waiting.popitem(last=False)[0]

    def _is_next(self, entry: Entry) -> bool:
        """Report whether no earlier write at QoS 1 waits to be sent. The blocking calls of threads have no order."""
        waiting = itertools.chain(self._without_room, self._waiting)
        first = next((other for other in waiting if other.ordered or entry.ordered), None)
        return not first or entry.number < first.number

    def _put_back(self, entry: Entry) -> None:
        if entry.outcome is None:
            self._waiting[entry] = None
            self._waiting.move_to_end(entry, last=False)

    def _send(self, connection: Connection, entry: Entry) -> None:
        write = entry.write
        entry.repeated = entry.first_sent is not None and not write.idempotent
        if entry.repeated and not entry.remembered:
            raise Error(NOT_REMEMBERED)
        if entry.ordered and write.qos and entry.number < self._newest:
            if write.fence and write.fence.error:
                raise write.fence.error
            raise Refused(f"cannot {write.action}: it has had no effect, and a later write may have overtaken it", entry.server)

        if entry.first_sent is None and not entry.once and self._needs_id(entry):
            entry.once = f"{self._id_prefix}{next(self._id_numbers):x}"

        packet_id = connection.free_packet_id() if write.qos else 0
        packet = write.encode(packet_id, entry.once)
        if len(packet) > connection.max_packet:
            raise connection.too_large(write.action, len(packet))
        connection.send(packet, packet_id, functools.partial(self._answered, entry))

        entry.server = connection.server
        entry.first_sent = entry.first_sent or now()
        if write.qos:
            self._in_flight[entry] = None
        else:
            entry.finish("")

    def _needs_id(self, entry: Entry) -> bool:
        write = entry.write
        if not write.qos or write.idempotent or entry.without_id:
            return False
        return not (entry.ordered and now() < self._spare_ids_until and write.id_is_optional())

    def _answered(self, entry: Entry, answer: Packet) -> None:
        del self._in_flight[entry]
        self._given_up.discard(entry)
        write = entry.write
        undelivered = answer.code == packets.NO_RECIPIENT and write.topic.startswith("$to/")

        # After the link's probe, the node has applied any earlier attempt, and looks for the ID before it refuses.
        if answer.failed and entry.repeated and not entry.remembered:
            self._finish_unknown(entry, f"its repetition was refused: {answer.reason()}")
        elif answer.code == packets.QUOTA_EXCEEDED and entry.once:
            entry.once = None
            entry.without_id = True
            entry.first_sent = None
            self._without_room[entry] = answer.refusal(write.action, entry.server)
        elif write.fence and answer.user.get("foxmq-failed") == write.fence.condition():
            entry.finish(write.fence.refused(entry.server))
        elif answer.failed or undelivered:
            if answer.code == packets.QUOTA_EXCEEDED:  # also without an ID, so something else lacks room, such as a queue
                self._spare_ids_until = 0.0
            entry.finish(answer.refusal(write.action, entry.server))
        else:
            self._succeeded(entry, answer)

        if not self._in_flight:
            self._retry_without_ids()
        self.advance()

    def _succeeded(self, entry: Entry, answer: Packet) -> None:
        # At its limit, the cluster would take some IDs and refuse others, and so fail writes that are overtaken.
        # A program that awaits each write risks no such failure, and the refusal may have come from a full queue.
        overlaps = self._in_flight or self._waiting
        if overlaps and entry.ordered and entry.without_id and entry.write.id_is_optional():
            self._spare_ids_until = now() + ID_LIFETIME

        self._note_effect(entry)
        self._fail_overtaken()
        entry.dropped = answer.user.get("foxmq-dropped", "")
        if entry.dropped:
            self._warn_of_drop(entry.write, entry.dropped)
        entry.finish(version_of(position_of(answer.user)))

    def _note_effect(self, entry: Entry) -> None:
        if not entry.write.idempotent:  # an owned value ends with its connection, so it overtakes nothing
            self._newest = max(self._newest, entry.number)

    def _fail_overtaken(self) -> None:
        """Let the refusals stand where another attempt would come after a later write."""
        if not self._without_room:
            return
        for entry in [entry for entry in self._without_room if entry.ordered]:
            entry.finish(self._without_room.pop(entry))

    def _retry_without_ids(self) -> None:
        """The node does not say what lacks room, so try without the IDs. No later write may be in flight."""
        while self._without_room:
            entry, _ = self._without_room.popitem()
            self._put_back(entry)

    def _warn_of_drop(self, write: Write, cause: str) -> None:
        # A node names no queue. The topic's first level tells most queues apart, but not their jobs.
        self._drops += 1
        text = f"a queue had no room, and has dropped the job {write.topic!r:.100} ({cause}; {self._drops} so far); see `foxmq status`"
        self._drop_warnings.warn(text, (cause, write.topic.partition("/")[0]))

    def _finish_unknown(self, entry: Entry, cause: str) -> None:
        self._note_effect(entry)
        self._given_up.discard(entry)
        entry.finish(entry.unknown_outcome(cause))

"""One connection to one node."""

from __future__ import annotations

import asyncio
import contextlib
import math
import ssl
from collections import deque
from typing import Any, Callable

from paho.mqtt.packettypes import PacketTypes

from . import _packets as packets
from ._errors import Denied, Error, Refused, UnknownOutcome
from ._loop import now, settle
from ._packets import Packet, Receiver, frame
from ._paho import Paho, Pairs, disconnect_packet, puback_packet, subscribe_packet, unsubscribe_packet

# A node that is cut off from its cluster still answers pings. It answers an UNSUBSCRIBE from a shared subscription
# only when the cluster has ordered it, and that needs no permission.
PROBE = "$share/$foxmq-probe/probe"
NO_QUORUM = "the node hangs or has no quorum"

READ_SIZE = 64 << 10
MAX_PACKET_ID = 65535
MAX_SUBSCRIPTION_ID = (1 << 28) - 1
MAX_PACKET = 1 << 28
GOODBYE_TIMEOUT = 2
KEEP_ALIVE_TIMEOUT = 0x8D

# On a thin uplink, a ping waits behind all earlier bytes, also in buffers of the kernel and of proxies. So further pings
# go between the packets, at most this many bytes apart, and before each larger one. Their answers show the node's progress.
PING_SPACING = 8 << 10


def ignore(_: Packet) -> None:
    """Drop a packet."""


def network_error(error: Exception, server: str) -> Error:
    if isinstance(error, Error):
        return error
    if isinstance(error, ssl.SSLCertVerificationError):
        return Denied(f"the node's certificate is not trusted: {error.verify_message}; check ca_file and the host name", server)
    if isinstance(error, ssl.SSLError) and any(word in str(error).upper() for word in ("CERTIFICATE", "UNKNOWN_CA")):
        return Denied(f"the node refuses the client's certificate: {error}; check cert_file", server)
    return Error(str(error) or repr(error), server)


class Connection:
    """Sends requests, and passes each answer to its receiver in the order of arrival. No receiver is called after the end."""

    def __init__(self, paho: Paho, server: str) -> None:
        self._events = asyncio.get_running_loop()
        self.server = server
        self.connack: asyncio.Future[Packet] = self._events.create_future()
        self.ended: asyncio.Future[None] = self._events.create_future()
        self.stalled: asyncio.Future[None] = self._events.create_future()  # done while the node answers only pings
        self.error: Error | None = None
        self.on_message: Receiver = ignore
        self.on_writable: Callable[[], None] = lambda: None
        self.slow_upload = ""  # names the keep alive, if an upload may have outlasted it and so ended the connection
        self.congested = False  # the socket takes no more
        self.confirmed = now()  # when the latest answered request was sent: the node still had the connection then
        self.receive_maximum = MAX_PACKET_ID
        self.max_packet = MAX_PACKET
        self.last_subscription_id = 0

        self._paho = paho
        self._descriptor = paho.socket.fileno()
        self._input = bytearray()
        self._flushing = False
        self._heard = now()  # the latest sign that the node runs, even if a ping waits behind other packets
        self._ordered = now()  # the latest sign that it has a quorum
        self._probed: float | None = None  # since when a probe has had its turn without an answer
        self._pings: deque[tuple[float, int, Callable[[float], None]]] = deque()  # unanswered: time, position, receiver
        self._queued = 0  # the bytes of all packets so far, except for pings
        self._pinged = 0  # those before the latest ping
        self._taken = 0  # those before the latest answered ping
        self._requests: dict[int, tuple[float, Receiver]] = {}
        self._last_packet_id = 0

        paho.before_close(self._write_failed)
        self._events.add_reader(self._descriptor, self._read)
        self._flush_soon()

    def free_packet_id(self) -> int:
        for _ in range(MAX_PACKET_ID):
            self._last_packet_id = self._last_packet_id % MAX_PACKET_ID + 1
            if self._last_packet_id not in self._requests:
                break
        else:
            self.fail(Error("too many requests wait for an answer", self.server))
        return self._last_packet_id

    def send(self, packet: bytes, packet_id: int = 0, on_answer: Receiver = ignore) -> None:
        if packet_id:
            self._requests[packet_id] = (now(), on_answer)
        if self._queued - self._pinged + len(packet) > PING_SPACING:
            self._ping(lambda _: None)
        self._queued += len(packet)
        self._paho.output += packet
        self._flush_soon()

    def subscribe(self, filter: str, user: Pairs, on_answer: Receiver, qos: int = 1, retained: bool = True) -> int:
        """Subscribe with a new subscription identifier, and return that."""
        self.last_subscription_id = self.last_subscription_id % MAX_SUBSCRIPTION_ID + 1
        packet_id = self.free_packet_id()
        self._request(subscribe_packet(packet_id, filter, self.last_subscription_id, user, qos, retained), packet_id, on_answer)
        return self.last_subscription_id

    def unsubscribe(self, filter: str, on_answer: Receiver = ignore) -> None:
        packet_id = self.free_packet_id()
        self._request(unsubscribe_packet(packet_id, filter), packet_id, on_answer)

    def acknowledge(self, packet_id: int, code: int = packets.SUCCESS) -> None:
        if packet_id:
            self.send(puback_packet(packet_id, code))

    def too_large(self, action: str, size: int) -> Refused:
        cause = f"cannot {action}: the packet has {size} bytes, and the node's --max-packet-size is {self.max_packet}"
        return Refused(cause, self.server, packets.TOO_LARGE)

    async def await_release(self, done: asyncio.Future[Any], name: str) -> None:
        """Wait for a release as long as the node can confirm it. It goes on in any case."""
        try:
            await asyncio.wait([done, self.ended, self.stalled], return_when=asyncio.FIRST_COMPLETED)
        except asyncio.CancelledError:
            raise UnknownOutcome(f"the release of {name!r:.100} has no answer yet, and goes on", self.server) from None

    async def expect(self, answer: asyncio.Future[Any], patience: float, silence: str) -> None:
        """Wait for an answer. If it does not come in time, raise an error with the cause silence."""
        await asyncio.wait([answer, self.ended], timeout=patience, return_when=asyncio.FIRST_COMPLETED)
        if not answer.done():
            raise self.error or Error(silence, self.server)

    async def probe(self, patience: float) -> None:
        """Return when the node has shown that it has a quorum."""
        answer: asyncio.Future[Packet] = self._events.create_future()
        self.unsubscribe(PROBE, answer.set_result)
        await self.expect(answer, patience, NO_QUORUM)

    async def supervise(self, interval: float, patience: float) -> None:
        """Ping the node until the connection ends. Probe it only if nothing else shows a quorum, since that is ordered."""
        def answered(_: Packet) -> None:
            self._probed = None
            self._quorum_seen()

        def arrived(_: float) -> None:
            if self._probed == math.inf:
                self._probed = now()

        due = now() + interval
        while True:
            await asyncio.wait([self.ended], timeout=min(due, self._deadline(interval, patience)) - now())
            if not self.error and now() >= self._deadline(interval, patience):
                self._fail_for_silence("the node does not answer" if self._uploading() else "the node hangs", self._in_large_packet())
            if self.error:
                return
            if now() < due:
                continue

            due = now() + interval
            self._ping(self._ping_answered)
            if self._probed is None and now() - self._ordered > 1.5 * interval:  # in every other round
                self._probed = now()
                self.unsubscribe(PROBE, answered)
                if self._uploading():  # the probe has its turn only when it has reached the node
                    self._probed = math.inf
                    self._ping(arrived)

    def say_goodbye(self, code: int = packets.SUCCESS, user: Pairs = (), **others: object) -> None:
        """Send DISCONNECT, also after the connection was given up."""
        self.on_message = ignore
        self.send(disconnect_packet(code, user, **others))
        with contextlib.suppress(OSError):
            self._paho.flush()

    async def disconnect(self, code: int, user: Pairs, ends_session: bool) -> None:
        """Send a DISCONNECT, and give the node time to read it."""
        self.say_goodbye(code, user, SessionExpiryInterval=0 if ends_session else None)
        try:
            await asyncio.wait([self.ended], timeout=GOODBYE_TIMEOUT)
        finally:
            self.close()

    def fail(self, error: Error) -> None:
        """Give the connection up. The socket stays open until close."""
        if not self.error:
            self.error = error
            self._events.remove_reader(self._descriptor)
            self._events.remove_writer(self._descriptor)
            settle(self.ended, None)

    def close(self) -> None:
        self.fail(Error("the connection is closed", self.server))
        self._paho.close()

    def _request(self, packet: bytes, packet_id: int, on_answer: Receiver) -> None:
        if len(packet) <= self.max_packet:
            self.send(packet, packet_id, on_answer)
        else:  # the node would close the connection
            self._events.call_soon(lambda: self.error or on_answer(Packet(PacketTypes.SUBACK, code=packets.TOO_LARGE)))

    def _quorum_seen(self) -> None:
        self._ordered = now()
        if self.stalled.done():
            self.stalled = self._events.create_future()
            self.on_writable()

    def _ping(self, on_answer: Callable[[float], None]) -> None:
        self._pinged = self._queued
        self._pings.append((now(), self._queued, on_answer))
        self._paho.output += frame(PacketTypes.PINGREQ, b"")
        self._flush_soon()

    def _uploading(self) -> bool:
        return self._queued - self._taken > PING_SPACING

    def _in_large_packet(self) -> bool:
        """Report whether the node has taken all up to a large packet. One that hangs also misses the ping before it."""
        next_ping = self._pings[0][1] if self._pings else self._queued
        return next_ping - self._taken > PING_SPACING

    def _deadline(self, interval: float, patience: float) -> float:
        """Return when the node counts as hung. An upload gets what the node gives a packet: 1.5 times the keep alive."""
        if not self._pings:
            return math.inf
        overdue = max(self._pings[0][0], self._heard) + patience
        return max(overdue, self._heard + 3 * interval) if self._uploading() else overdue

    def _fail_for_silence(self, cause: str, blame_uplink: bool, code: int = 0) -> None:
        if blame_uplink:
            self.slow_upload = "; the uplink may be too slow: a message must arrive within 1.5 times the keep alive, so raise keep_alive"
        self.fail(Error(cause + self.slow_upload, self.server, code))

    def _ping_answered(self, sent: float) -> None:
        # A slow link would delay the probe and a later ping alike.
        if self._probed is not None and self._ordered < self._probed < sent:
            settle(self.stalled, None)
            self.on_writable()  # messages at QoS 0 no longer wait for earlier writes
        elif self._probed is not None and self._probed < sent:
            self._probed = sent  # it waits behind writes that are being ordered

    def _flush_soon(self) -> None:
        if not self._flushing:
            self._flushing = True
            self._events.call_soon(self._flush)

    def _flush(self) -> None:
        try:
            done = not self.error and self._paho.flush()
        except OSError:
            self._write_failed()
        if self.error:
            return

        was_congested = self.congested
        self._flushing = self.congested = not done
        if was_congested:
            self._heard = now()
        if not done:
            self._events.add_writer(self._descriptor, self._flush)
        elif was_congested:
            self._events.remove_writer(self._descriptor)
            self.on_writable()

    def _write_failed(self) -> None:
        while not self.error and self._read():  # the node may have said why
            pass
        self.fail(Error("the connection is lost", self.server))

    def _read(self) -> bool:
        """Handle what has arrived, and report whether there was anything."""
        if self.error:
            return False
        try:
            data = self._paho.socket.recv(READ_SIZE)
            if not data:
                hint = "" if self.connack.done() else " without an answer; check whether the port needs TLS"
                raise ConnectionError(f"the node has closed the connection{hint}")
            self._heard = now()
            self._input += data
            while not self.error and (packet := packets.take_packet(self._input)):
                self._handle(packet)
        except (BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            data = b""
        except OSError as error:
            self.fail(network_error(error, self.server))
        except (EOFError, ValueError, KeyError) as error:
            self.fail(Error(f"the answer is not valid MQTT 5: {error}; check the port and TLS", self.server))
        if self.error:
            return False

        if hasattr(self._paho.socket, "pending") and self._paho.socket.pending():
            self._events.call_soon(self._read)  # the selector does not see what TLS has buffered
        return bool(data)

    def _handle(self, packet: Packet) -> None:
        if packet.kind == PacketTypes.PUBLISH:
            if "foxmq-index" in packet.user:
                self._quorum_seen()
            self.on_message(packet)
        elif packet.kind == PacketTypes.PINGRESP and self._pings:
            sent, self._taken, on_pong = self._pings.popleft()
            self.confirmed = max(self.confirmed, sent)
            on_pong(sent)
        elif packet.kind == PacketTypes.CONNACK:
            self.receive_maximum = packet.numbers.get(packets.RECEIVE_MAXIMUM, MAX_PACKET_ID)
            self.max_packet = packet.numbers.get(packets.MAXIMUM_PACKET_SIZE, MAX_PACKET)
            settle(self.connack, packet)
        elif packet.kind == PacketTypes.DISCONNECT and packet.code == KEEP_ALIVE_TIMEOUT:
            self._fail_for_silence(f"the node has ended the connection: {packet.reason()}", self._uploading(), packet.code)
        elif packet.kind == PacketTypes.DISCONNECT:
            self.fail(Error(f"the node has ended the connection: {packet.reason()}", self.server, packet.code))
        elif packet.id in self._requests:
            sent, on_answer = self._requests.pop(packet.id)
            self.confirmed = max(self.confirmed, sent)
            if packet.kind == PacketTypes.PUBACK and not packet.failed:
                self._quorum_seen()
            on_answer(packet)

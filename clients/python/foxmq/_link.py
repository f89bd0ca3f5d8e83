"""Keeps one client ID connected to a node that has a quorum."""

from __future__ import annotations

import asyncio
import concurrent.futures
import dataclasses
import functools
import logging
import random
import secrets
import socket
from typing import Any, Callable

from . import _check as check
from . import _packets as packets
from ._connection import NO_QUORUM, Connection, network_error
from ._errors import Closed, Denied, Error, Refused, TakenOver, Unsupported, WrongNode, log
from ._logins import Logins
from ._loop import Loop, in_thread, now, settle
from ._options import Options, Server
from ._packets import Packet
from ._paho import Paho, Pairs
from ._servers import Servers, describe, key_of

MIN_LEVEL = 8
LATE_CONNECT_LEVEL = 9  # from here on, an attempt that was given up cannot take over a later one

# Seconds for each step of a handshake. They double with each round over the servers, in case all are slow.
FIRST_PATIENCE = 2
MAX_PATIENCE = 16

PASSWORD_TIMEOUT = 60

# Seconds between two attempts. They double likewise.
FIRST_PAUSE = 0.1
MAX_PAUSE = 2
STABLE_AFTER = 2  # a connection that ends sooner counts as a failed attempt

CATCH_UP = 1  # the seconds that a node gets to notice a quorum that another has shown

# The codes of CONNACK that say nothing against the client: unspecified, unavailable, busy, quota, moved, too fast.
TEMPORARY = (0x80, 0x83, 0x88, 0x89, 0x97, 0x9C, 0x9D, 0x9F)
NO_MQTT_5 = (0x01, 0x84)


class Part:
    """A part of a client whose state follows the connection."""

    def connected(self, connection: Connection) -> None:
        """A new connection is ready."""

    def received(self, connection: Connection, packet: Packet) -> None:
        """A message has arrived."""

    def disconnected(self) -> None:
        """The connection has ended, and with it its requests and subscriptions."""

    def unreachable(self) -> None:
        """Each server has been tried in vain since then."""

    def ended(self, error: Error) -> None:
        """No further connection will follow."""


class Link:
    def __init__(self, loop: Loop, options: Options, on_failure: Callable[[Error], None] = lambda _: None) -> None:
        self.options = options  # with the assigned client ID, once there is one
        self.has_own_id = bool(options.client_id)
        self.parts: list[Part] = []
        self.connection: Connection | None = None
        self.level = 0  # of the cluster
        self.goodbye: tuple[int, Pairs] = (packets.SUCCESS, ())  # the code and the properties of DISCONNECT
        self.ends_session = True  # when it stops
        self.quota_refusals: tuple[float, float] | None = None  # the times of the first and the latest, since a connection

        self._loop = loop
        self._servers = Servers(options.servers)
        self._server: Server | None = None  # of the latest connection
        self._refusal: Error | None = None  # the first, before there was a connection
        self._sent_password: bytes | None = None  # of the latest attempt
        self._on_failure = on_failure
        self._was_connected = False
        self._failed_attempts = 0  # since the latest connection
        self._stopped = False
        self._unanswered = 0  # CONNECTs that were given up, and that a node may still order
        self._abandoned: set[Connection] = set()

    @property
    def is_unreachable(self) -> bool:
        """Whether each server has been tried in vain since the latest connection."""
        return self._failed_attempts >= len(self._servers)

    def has_lacked_room_for(self, seconds: float) -> bool:
        """Report whether a quota has kept refusing it for so long."""
        if not self.quota_refusals or not self.is_unreachable:
            return False
        first, latest = self.quota_refusals
        return latest - first >= seconds

    def begin(self) -> None:
        """Connect in the background. The parts hear of the outcome."""
        self._ready: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._task = self._loop.spawn(self._run())

    async def start(self) -> None:
        """Return when the first connection is ready."""
        self.begin()
        await self._ready

    async def await_login(self) -> None:
        """Return when the first connection is ready, or the link has stopped."""
        if not self._ready.done() and not self._task.done():
            await asyncio.wait([self._ready, self._task], return_when=asyncio.FIRST_COMPLETED)

    def stop(self) -> None:
        if not self._stopped:  # a second cancellation would cut the DISCONNECT short
            self._stopped = True
            self._task.cancel()

    @property
    def has_ended(self) -> bool:
        return self._task.done()

    async def wait(self) -> None:
        """Return when the link has stopped."""
        await asyncio.wait([self._task])

    def side_options(self, client_id: str) -> Options:
        """Return the options for a further connection. It begins with the server that is known to work."""
        servers = self.options.servers
        if self.connection and self._server:
            first = [key_of(server) for server in servers].index(key_of(self._server))
            servers = [self._server, *servers[first + 1:], *servers[:first]]
        return dataclasses.replace(self.options, servers=servers, client_id=client_id, will=None, session_expiry=0)

    def explain(self) -> Error:
        """Say why a request has no answer."""
        if self.connection:
            return Error(NO_QUORUM if self.connection.stalled.done() else "the node has not answered", self.connection.server)
        return Error(f"no node is available ({self._servers.explain()})")

    def _title(self) -> str:
        """Name the link for the log. An assigned client ID does not tell what it is for."""
        role = " (worker)" if self.options.is_worker else " (subscriptions)" if self.options.session_expiry else ""
        return f"client {self.options.client_id}{role}"

    async def _run(self) -> None:
        cause: Error | None = None
        try:
            await self._reconnect()
        except Exception as error:
            cause = network_error(error, "")
            if self._was_connected:
                log.error("%s has stopped: %s", self._title(), cause)
            settle(self._ready, cause)
            self._on_failure(cause)
        finally:
            last, self.connection = self.connection, None
            for part in self.parts:
                part.ended(cause or self._loop.ended or Closed("the client is closed"))
            for connection in self._abandoned:
                connection.close()
            if last:
                await last.disconnect(*self.goodbye, self.ends_session)

    async def _reconnect(self) -> None:
        """Try the servers in turn. Raise an error that another attempt would not mend."""
        # Only a login that has worked shares its pauses. A first one may be refused for its client ID alone.
        logins = Logins()
        attempts = 0
        while True:
            if self._was_connected and self.options.is_side:
                logins = self.options.side_logins

            server = await self._servers.take(self._patience(attempts))
            await logins.look_for_new_password(server, functools.partial(self._password, server))
            if not await logins.may_try(server):
                await self._pause(attempts)
                continue

            try:
                with logins.attempt(server, lambda: self._sent_password):
                    connection = await self._open(server, self.options, attempts)
            except Error as error:
                self._attempt_failed(server, error)
                self._count_failure(error)
                if not self._servers.has_further_address:  # often only one of IPv4 and IPv6 works
                    await self._pause(attempts)
            else:
                began = now()
                await self._serve(server, connection)
                if now() - began > STABLE_AFTER:
                    attempts = 0
                await self._pause(attempts)
            attempts += 1

    def _backoff(self, attempts: int) -> int:
        return 1 << min(attempts // len(self._servers), 8)

    def _patience(self, attempts: int) -> float:
        return min(FIRST_PATIENCE * self._backoff(attempts), MAX_PATIENCE)

    async def _pause(self, attempts: int) -> None:
        # The random part keeps a swarm from returning all at once.
        await asyncio.sleep(min(FIRST_PAUSE * self._backoff(attempts), MAX_PAUSE) * random.uniform(0.5, 1))

    async def _leave_if_cut_off(self, present: Server, connection: Connection) -> None:
        """Leave a node without a quorum only for one that has it. Staying keeps jobs, owned values and unordered messages."""
        while True:
            stall = connection.stalled
            await asyncio.wait([stall])
            log.warning("%s is looking for another node: %s: %s", self._title(), describe(present), NO_QUORUM)

            attempts = 0
            while connection.stalled is stall:
                server = await self._servers.take(self._patience(attempts))
                if await self._is_worth_trying(server, attempts):
                    self._servers.put_back(server)
                    break
                await self._pause(attempts)
                attempts += 1

            await asyncio.sleep(CATCH_UP)
            if connection.stalled is stall:
                connection.fail(Error(NO_QUORUM, connection.server))
                return

    async def _is_worth_trying(self, server: Server, attempts: int) -> bool:
        """Probe a server under another client ID, which leaves the present connection alone."""
        client_id = f"{self.options.client_id}/probe-{secrets.token_hex(4)}" if self.has_own_id else ""
        try:
            connection = await self._open(server, self.side_options(client_id), attempts)
        except WrongNode:
            return False
        except Error as error:
            return isinstance(error, Refused) or error.code == packets.QUOTA_EXCEEDED  # the login may allow only one connection
        connection.say_goodbye()
        connection.close()
        return True

    def _attempt_failed(self, server: Server, error: Error) -> None:
        failures = self._servers.failures(server)
        is_news = self._was_connected and isinstance(error, Refused) and str(error) != str(failures.get(server.address))
        log.log(logging.WARNING if is_news else logging.INFO, "cannot connect: %s: %s", describe(server), error.cause)
        failures[server.address] = error
        if not self._was_connected:
            self._first_login_failed(error)
            return

        # A load balancer may choose another node next time, and a function may have a better password.
        may_pass = isinstance(error, WrongNode) or callable(self.options.password)
        if isinstance(error, Denied) and not may_pass and self._servers.all_deny():
            raise error

    def _count_failure(self, error: Error) -> None:
        self._failed_attempts += 1
        if error.code == packets.QUOTA_EXCEEDED:
            first = self.quota_refusals[0] if self.quota_refusals else now()
            self.quota_refusals = (first, now())
        elif not self._servers.any_has_failed_with(packets.QUOTA_EXCEEDED):
            self.quota_refusals = None  # an outage has come between

        if self.is_unreachable:
            for part in self.parts:
                part.unreachable()

    def _first_login_failed(self, error: Error) -> None:
        if self.options.session_expiry and error.code == packets.QUOTA_EXCEEDED:
            raise Refused(error.cause, error.server, error.code)  # the client itself may have used the quota up
        if isinstance(error, (Refused, Unsupported)) and not isinstance(error, WrongNode):
            self._refusal = self._refusal or error

        # One node may be set up wrongly. But a further connection begins with a node that has admitted the client.
        if self._refusal and (self.options.is_side or self._servers.all_have_failed()):
            raise self._refusal
        if isinstance(error, WrongNode) and self._servers.all_deny():
            raise error

    async def _open(self, server: Server, options: Options, attempts: int) -> Connection:
        if not server.address:
            raise self._servers.failures(server)[""]

        patience = self._patience(attempts)
        connection = Connection(await self._dial(server, options, patience), server.name)
        early: list[Packet] = []  # direct messages need no subscription
        connection.on_message = early.append
        try:
            # A busy node needs time to check the password, and another attempt would add to its work.
            login_patience = max(patience, min(options.keep_alive, MAX_PATIENCE))
            await connection.expect(connection.connack, login_patience, "the node does not answer CONNECT")
            self._accept(connection.connack.result(), server.name)

            # A node that is cut off admits clients, and would order their messages much later.
            await connection.probe(patience)
        except BaseException as error:
            refused = connection.connack.done() and connection.connack.result().failed
            if not refused and options.client_id == self.options.client_id:
                self._unanswered += 1

            # DISCONNECT withdraws the will. After a cancellation no attempt follows, so it also ends the session.
            if isinstance(error, asyncio.CancelledError) and self.ends_session:
                connection.say_goodbye(SessionExpiryInterval=0)
            else:
                connection.say_goodbye()
            connection.close()
            raise

        connection.on_message = lambda packet: self._received(connection, packet)
        for packet in early:
            self._received(connection, packet)
        return connection

    async def _password(self, server: Server) -> bytes | None:
        password: Any = self.options.password
        try:
            if callable(password):
                waiting = Error("the password function or the node has not answered yet", server.name)
                self._servers.failures(server).setdefault(server.address, waiting)
                password = await self._ask(password)
            return None if password is None else check.payload(password)
        except Exception as error:
            raise Denied(f"cannot get the password: {error!r}", server.name) from error

    async def _ask(self, password: Callable[[], object]) -> object:
        asked = self._loop.spawn(self._loop.caller.ask(password, "foxmq-password"))
        await asyncio.wait([asked], timeout=PASSWORD_TIMEOUT)
        if asked.cancel():
            raise TimeoutError(f"the function has not returned within {PASSWORD_TIMEOUT} s")
        return asked.result()

    async def _dial(self, server: Server, options: Options, patience: float) -> Paho:
        password = await self._password(server)
        self._sent_password = password
        opened: concurrent.futures.Future[Paho] = concurrent.futures.Future()  # this may outlast the event loop
        dialled = in_thread(lambda: opened.set_result(Paho(server, options, password, patience)), "foxmq-connect")
        try:
            await asyncio.wait([dialled], timeout=patience)
            if not dialled.done():
                raise Error("the node does not answer", server.name)
        except BaseException:
            opened.add_done_callback(lambda _: opened.result().close())  # it has sent no CONNECT
            raise

        try:
            dialled.result()
            return opened.result()
        except socket.timeout as error:
            raise Error("the node does not answer", server.name) from error
        except Exception as error:
            raise network_error(error, server.name) from error

    def _accept(self, connack: Packet, server: str) -> None:
        if connack.code in NO_MQTT_5:
            raise Unsupported("the server is not FoxMQ: it does not support MQTT 5", server, connack.code)
        if connack.code in TEMPORARY:
            raise Error(connack.reason(), server, connack.code)
        if connack.user.get("foxmq-trust") == "nodes":
            raise WrongNode(f"cannot log in: {connack.reason()}", server, connack.code)
        if connack.code != packets.SUCCESS:
            login = f"as {self.options.username!r}" if self.options.username else "without a user name"
            will = f" with a will on {self.options.will.topic!r}" if self.options.will else ""
            raise connack.refusal(f"log in {login}{will}", server)

        level = connack.user.get("foxmq-level", "")
        if not level.isdecimal():
            raise Unsupported(f"the server is not FoxMQ, or is too old: machine level {MIN_LEVEL} is needed", server)
        self.level = int(level)
        if self.level < MIN_LEVEL:
            raise Unsupported(f"the cluster has machine level {level}, but {MIN_LEVEL} is needed; upgrade all nodes", server)

    async def _serve(self, server: Server, connection: Connection) -> None:
        """Use a connection until it ends."""
        connack = connection.connack.result()
        client_id = connack.text(packets.ASSIGNED_CLIENT_ID) or self.options.client_id
        keep_alive = min(connack.numbers.get(packets.SERVER_KEEP_ALIVE) or self.options.keep_alive, self.options.keep_alive)
        self.options = dataclasses.replace(self.options, client_id=client_id)
        log.info("%s is connected to %s", self._title(), describe(server))

        self.connection = connection
        self._server = server
        self._was_connected = True
        self._failed_attempts = 0
        self.quota_refusals = None
        for part in self.parts:
            part.connected(connection)
        settle(self._ready, None)

        leaving = self._loop.spawn(self._leave_if_cut_off(server, connection))
        try:
            await connection.supervise(keep_alive / 2, self.options.keep_alive)
        finally:
            leaving.cancel()

        self.connection = None
        self._abandon(connection)
        for part in self.parts:
            part.disconnected()
        assert connection.error
        self._connection_failed(server, connection.error)

    def _connection_failed(self, server: Server, error: Error) -> None:
        self._servers.forget_failures()
        self._servers.failures(server)[server.address] = error
        if error.code == packets.TAKEN_OVER and not self.options.session_expiry:  # the client's own connection tells of a twin
            if self.level >= LATE_CONNECT_LEVEL or not self._unanswered:
                cause = f"another process has connected with the client ID {self.options.client_id!r}; give each its own"
                raise TakenOver(cause, error.server, error.code)
            self._unanswered -= 1
        log.warning("%s is reconnecting: %s: %s", self._title(), describe(server), error.cause)

    def _abandon(self, connection: Connection) -> None:
        """Close the socket only after a lease. Closing it passes the claims on, which are still in use."""
        def close() -> None:
            self._abandoned.discard(connection)
            connection.close()

        self._abandoned.add(connection)
        asyncio.get_running_loop().call_later(self.options.lease, close)

    def _received(self, connection: Connection, packet: Packet) -> None:
        for part in self.parts:
            part.received(connection, packet)

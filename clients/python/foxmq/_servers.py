"""Which address a link tries next, and how the earlier attempts have failed."""

from __future__ import annotations

import asyncio
import dataclasses
import ipaddress
import random
import socket
from collections import deque

from ._errors import Denied, Error
from ._loop import in_thread
from ._options import Server
from ._paho import has_proxy

LOOKUP_PATIENCE = 0.2  # seconds, if the addresses of an earlier lookup can serve instead


def is_address(host: str) -> bool:
    try:
        ipaddress.ip_address(host)
    except ValueError:
        return False
    return True


def addresses_of(server: Server) -> list[str]:
    """Ask the system, which blocks."""
    if has_proxy(server.host):  # it looks the name up itself, and may be the only one that can
        return [server.host]

    found = socket.getaddrinfo(server.host, server.port, type=socket.SOCK_STREAM)
    numeric = socket.NI_NUMERICHOST | socket.NI_NUMERICSERV  # this form keeps the zone of a link-local address
    return list({socket.getnameinfo(entry[4], numeric)[0] for entry in found})


def key_of(server: Server) -> tuple[str, str | None]:
    return server.name, server.websocket_path


def describe(server: Server) -> str:
    """Name a server for the log, with the address that tells the nodes of one name apart."""
    return server.name if server.address in ("", server.host) else f"{server.name} at {server.address}"


class Host:
    """One entry of the program's list of servers."""

    def __init__(self, server: Server) -> None:
        known = server.host if is_address(server.host) else server.address
        self.server = dataclasses.replace(server, address="")
        self.addresses = deque([known] if known else [])  # the first is tried next
        self.failures: dict[str, Error] = {}  # the latest of each address; under "" that of the lookup
        self._lookup: asyncio.Future[list[str]] | None = None

    async def look_up(self, patience: float) -> None:
        """Renew the addresses. If that fails or takes long, the earlier ones stay."""
        if is_address(self.server.host):
            return

        # A lookup cannot be cancelled. The next call waits for the same one, so that threads do not pile up.
        if not self._lookup:
            self._lookup = in_thread(lambda: addresses_of(self.server), "foxmq-lookup")
            self._lookup.add_done_callback(self._renew)

        self.failures[""] = Error("the lookup of the name has no answer yet", self.server.name)
        await asyncio.wait([self._lookup], timeout=LOOKUP_PATIENCE if self.addresses else patience)

    def denies(self) -> bool:
        """Report whether all addresses of one IP version refuse the login. The other version may be out of reach."""
        ipv4 = [address for address in self.addresses if ":" not in address]
        ipv6 = [address for address in self.addresses if ":" in address]
        return any(all(isinstance(self.failures.get(address), Denied) for address in group) for group in (ipv4, ipv6) if group)

    def has_failed(self) -> bool:
        return all(address in self.failures for address in self.addresses or [""])

    def explain(self) -> str:
        causes = []
        for address, error in self.failures.items():
            server = dataclasses.replace(self.server, address=address)
            causes.append(f"{describe(server)}: {error.cause}")
        return "; ".join(causes) or f"{self.server.name}: no answer yet"

    def _renew(self, lookup: asyncio.Future[list[str]]) -> None:
        self._lookup = None
        if failure := lookup.exception():
            self.failures[""] = Error(f"cannot look the name up: {failure}", self.server.name)
            return

        # The known addresses keep their order, so that the one which has just failed stays behind the others.
        found = lookup.result()
        kept = [address for address in self.addresses if address in found]
        added = [address for address in found if address not in kept]
        random.shuffle(added)

        self.addresses = deque(kept + added)
        self.failures = {address: error for address, error in self.failures.items() if address in found}


class Servers:
    """Goes round the servers in the order of their list, and within a name through all its addresses in random order."""

    def __init__(self, servers: list[Server]) -> None:
        self._hosts = {key_of(server): Host(server) for server in servers}
        self._turns = deque(self._hosts.values())  # it is the turn of the first
        self._taken = 0  # addresses in this turn

    def __len__(self) -> int:
        return sum(len(host.addresses) or 1 for host in self._turns)

    @property
    def has_further_address(self) -> bool:
        """Whether the next server has the same name as the latest."""
        return self._taken > 0

    async def take(self, patience: float) -> Server:
        """Return the next server. It has no address if the lookup has failed."""
        host = self._turns[0]
        await host.look_up(patience)
        address = host.addresses[0] if host.addresses else ""

        host.addresses.rotate(-1)
        self._taken += 1
        if self._taken >= len(host.addresses):
            self._turns.rotate(-1)
            self._taken = 0
        return dataclasses.replace(host.server, address=address)

    def put_back(self, server: Server) -> None:
        """Make the server that was taken last the next one."""
        host = self._hosts[key_of(server)]
        host.addresses.rotate(1)
        self._turns.rotate(-self._turns.index(host))
        self._taken = 0

    def failures(self, server: Server) -> dict[str, Error]:
        """Return the latest error at each address of the server's name."""
        return self._hosts[key_of(server)].failures

    def forget_failures(self) -> None:
        for host in self._turns:
            host.failures.clear()

    def all_have_failed(self) -> bool:
        return all(host.has_failed() for host in self._turns)

    def any_has_failed_with(self, code: int) -> bool:
        return any(error.code == code for host in self._turns for error in host.failures.values())

    def all_deny(self) -> bool:
        return all(host.denies() for host in self._turns)

    def explain(self) -> str:
        return "; ".join(host.explain() for host in self._hosts.values())

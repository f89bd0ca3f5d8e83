"""Where a client connects, and how it logs in."""

from __future__ import annotations

import os
import ssl
import string
from dataclasses import dataclass, field
from typing import Callable, Iterable, Union
from urllib.parse import quote, urlsplit

from . import _check as check
from ._logins import Logins
from ._message import Will

Password = Union[str, bytes, Callable[[], Union[str, bytes]], None]
File = Union[str, "os.PathLike[str]", None]

PORTS = {"mqtt": 1883, "tcp": 1883, "mqtts": 8883, "ssl": 8883, "tls": 8883, "ws": 8080, "wss": 8443}
ENCRYPTED = ("mqtts", "ssl", "tls", "wss")


@dataclass(frozen=True)
class Server:
    name: str  # as the program has written it, without a query
    host: str
    port: int
    tls: ssl.SSLContext | None
    websocket_path: str | None  # with the query
    address: str = ""  # one of the host's IP addresses, once it is chosen; behind a proxy, the host itself


@dataclass(frozen=True)
class Options:
    servers: list[Server]
    client_id: str  # empty if the node assigns one
    username: str | None
    password: Password = field(repr=False)
    will: Will | None
    keep_alive: int
    receive_maximum: int = 65535
    session_expiry: int = 0  # seconds
    is_worker: bool = False
    yields: bool = False  # while it is disconnected, its groups' other members take what waits for it
    side_logins: Logins = field(default_factory=Logins, repr=False)  # shared by all copies

    @property
    def is_side(self) -> bool:
        """Whether these are the options of a worker or a session, and not those of the client's own connection."""
        return self.is_worker or self.session_expiry > 0

    @property
    def lease(self) -> int:
        """The seconds for which the cluster keeps a claim vacant after its holder's connection has broken."""
        return 2 * self.keep_alive + 3


def parse_servers(servers: str | Iterable[str], tls: ssl.SSLContext | None) -> list[Server]:
    names = servers.split(",") if isinstance(servers, str) else [check.text(name, "a server") for name in servers]
    parsed = [parse_server(name.strip(), tls) for name in names if name.strip()]
    if not parsed:
        raise ValueError("no server is given; want HOST:PORT, such as localhost:1883")
    return parsed


def parse_server(name: str, tls: ssl.SSLContext | None) -> Server:
    shown = name.partition("?")[0]  # a query may hold a token
    if "@" in shown:
        raise ValueError("a server's address must not contain a login; pass username and password")

    invalid = ValueError(f"{shown!r} is not a server; want HOST:PORT, [IPv6]:PORT, or a URL with mqtt, mqtts, ws or wss")
    default_scheme = "mqtts" if tls else "mqtt"
    try:
        url = urlsplit(name if "://" in name else f"{default_scheme}://{name}")
        port = url.port
    except ValueError:
        raise invalid from None
    if url.scheme not in PORTS or not url.hostname or port == 0:
        raise invalid

    if url.scheme in ENCRYPTED:
        tls = tls or ssl.create_default_context()
    elif tls:
        raise ValueError(f"TLS is asked for, but {shown} is not encrypted; use mqtts or wss")

    if url.scheme not in ("ws", "wss"):
        return Server(shown, url.hostname, port or PORTS[url.scheme], tls, None)

    query = f"?{url.query}" if url.query else ""
    path = quote((url.path or "/mqtt") + query, safe=string.punctuation)
    return Server(shown, url.hostname, port or PORTS[url.scheme], tls, path)


def tls_context(tls: bool | ssl.SSLContext, ca_file: File, cert_file: File, key_file: File) -> ssl.SSLContext | None:
    files = [os.fspath(file) for file in (ca_file, cert_file, key_file) if file]
    if isinstance(tls, ssl.SSLContext):
        if files:
            raise ValueError("pass either an SSLContext or certificate files, not both")
        return tls
    if not isinstance(tls, bool):
        raise TypeError("tls must be True or an ssl.SSLContext; pass files as ca_file, cert_file and key_file")
    if key_file and not cert_file:
        raise ValueError("key_file needs cert_file")
    if not tls and not files:
        return None

    try:
        context = ssl.create_default_context(cafile=ca_file)
        if cert_file:
            context.load_cert_chain(cert_file, key_file)
    except OSError as error:
        raise ValueError(f"cannot load {' or '.join(files)}: {error}") from error
    return context

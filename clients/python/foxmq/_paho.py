"""The use of Paho, version 1 or 2. Its client opens TCP, TLS and WebSocket connections and logs in. Its codec encodes
all but messages.

Later packets go straight to its socket, because the client cannot reject a job, and reuses identifiers that still wait.
"""

# Paho 2 has types, but not for its encoder.
# mypy: allow-untyped-calls

from __future__ import annotations

import contextlib
import ssl
from typing import Any, Callable, Iterable

from paho.mqtt import client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties, writeUTF
from paho.mqtt.subscribeoptions import SubscribeOptions

from . import _sockets as sockets
from ._options import Options, Server
from ._packets import frame

Pairs = Iterable[tuple[str, str]]

WRITE_SIZE = 64 << 10
SUBSCRIBE_FLAGS = 0b0010  # also those of UNSUBSCRIBE


def properties(packet_type: int, user: Pairs, **others: object) -> Any:
    made = Properties(packet_type)
    made.UserProperty = list(user)
    for name, value in others.items():
        if value is not None:
            setattr(made, name, value)
    return made


def subscribe_packet(packet_id: int, filter: str, subscription: int, user: Pairs, qos: int, retained: bool) -> bytes:
    handling = SubscribeOptions.RETAIN_SEND_ON_SUBSCRIBE if retained else SubscribeOptions.RETAIN_DO_NOT_SEND
    options = SubscribeOptions(qos, retainAsPublished=True, retainHandling=handling)
    asked = properties(PacketTypes.SUBSCRIBE, user, SubscriptionIdentifier=subscription)
    return frame(PacketTypes.SUBSCRIBE, packet_id.to_bytes(2, "big") + asked.pack() + writeUTF(filter) + options.pack(), SUBSCRIBE_FLAGS)


def unsubscribe_packet(packet_id: int, filter: str) -> bytes:
    no_properties = b"\0"
    return frame(PacketTypes.UNSUBSCRIBE, packet_id.to_bytes(2, "big") + no_properties + writeUTF(filter), SUBSCRIBE_FLAGS)


def puback_packet(packet_id: int, code: int) -> bytes:
    return frame(PacketTypes.PUBACK, packet_id.to_bytes(2, "big") + bytes([code]))


def disconnect_packet(code: int, user: Pairs, **others: object) -> bytes:
    """Encode a DISCONNECT. Paho's own call closes the socket at once, and the reset can discard the last packets."""
    return frame(PacketTypes.DISCONNECT, bytes([code]) + properties(PacketTypes.DISCONNECT, user, **others).pack())


def without_origin(headers: dict[str, str]) -> dict[str, str]:
    """Remove the origin that Paho makes up. A node with --websockets-origins would take it for an unlisted one."""
    return {name: value for name, value in headers.items() if name.lower() != "origin"}


def new_client(client_id: str = "", transport: str = "tcp") -> Any:
    version = [mqtt.CallbackAPIVersion.VERSION2] if hasattr(mqtt, "CallbackAPIVersion") else []
    make: Any = mqtt.Client  # its signature depends on the version
    return make(*version, client_id=client_id, protocol=mqtt.MQTTv5, transport=transport)


def has_proxy(host: str) -> bool:
    """Report whether Paho would reach the host through PySocks, as with the variable mqtt_proxy. This may block."""
    client = new_client()
    client._host = host
    return bool(client._get_proxy())


class Paho:
    """A Paho client that serves one connection, and writes only in flush."""

    def __init__(self, server: Server, options: Options, password: bytes | None, patience: float) -> None:
        """Open the socket, which blocks, and queue the CONNECT."""
        client = new_client(options.client_id, "websockets" if server.websocket_path else "tcp")
        client.on_socket_register_write = lambda *_: None  # with this callback, Paho leaves it to us when to write

        # Paho has no public way to dial one address of the name that it gives to TLS and to a WebSocket.
        if has_proxy(server.host):
            through_proxy = client._create_socket_connection
            client._create_socket_connection = lambda: sockets.adopt(through_proxy())
        else:
            client._create_socket_connection = lambda: sockets.connect(server.address, server.port, patience)

        if options.username or password:
            client.username_pw_set(options.username or "", password)
        if will := options.will:
            client.will_set(will.topic, will.payload, qos=1, retain=will.retain)
        if server.tls:
            client.tls_set_context(sockets.TLS(server.tls))
        if server.websocket_path:
            client.ws_set_options(server.websocket_path, without_origin)

        # With foxmq-sender, the node removes senders that a publisher has forged.
        user = [("foxmq-sender", "1")]

        # The node then refuses a subscription that may lack topics of the main client ID, or that loses its permission.
        if options.session_expiry or options.is_worker:
            user.append(("foxmq-secondary", "1"))
        if options.yields:
            user.append(("foxmq-yield", "1"))
        asked = properties(PacketTypes.CONNECT, user, ReceiveMaximum=options.receive_maximum)
        asked.SessionExpiryInterval = options.session_expiry
        resume = bool(options.session_expiry and options.client_id)
        client.connect(server.host, server.port, options.keep_alive, clean_start=not resume, properties=asked)
        self._client = client
        self.output = bytearray()  # what follows the CONNECT
        self.socket: Any = client.socket()

    def before_close(self, callback: Callable[[], None] | None) -> None:
        """Set what is called before Paho closes the socket because it cannot write the CONNECT."""
        self._client.on_socket_close = lambda *_: callback and callback()

    def flush(self) -> bool:
        """Write as much as the socket takes, and report whether that was all."""
        if self._client.want_write():
            self._client.loop_write()
            if self._client.want_write():
                return False

        with contextlib.suppress(BlockingIOError, ssl.SSLWantReadError, ssl.SSLWantWriteError):
            while self.output and (written := self.socket.send(self.output[:WRITE_SIZE])):
                del self.output[:written]
        return not self.output

    def close(self) -> None:
        self.before_close(None)
        self.output.clear()
        self.socket.close()

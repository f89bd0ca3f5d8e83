"""A node for all tests, and a proxy that breaks connections to it. FOXMQ_BIN is the path of the program foxmq."""

import atexit
import concurrent.futures
import contextlib
import functools
import logging
import os
import pathlib
import re
import shutil
import socket
import subprocess
import tempfile
import threading
import time
import unittest

import foxmq

PATIENCE = 60  # for what must happen, even on an overloaded machine
BRIEF = 0.05  # for what cannot happen
BLOCK = 400  # ports

PROBE = re.compile(rb"\xa2.{6}\$share/\$foxmq-probe/probe", re.DOTALL)

PERMISSIONS = """
default = "allow"
[permissions.'*']
topic = [
  { filter = "private/%c", allowed = ["publish", "subscribe"] },
  { filter = "private/#", allowed = [] },
  { filter = "secret/#", allowed = [] },
  { filter = "$foxmq/claim/test/#", allowed = ["subscribe"] },
  { filter = "$foxmq/presence/#", allowed = ["subscribe"] },
  { filter = "$to/#", allowed = ["publish"] },
]
"""

logging.getLogger("foxmq").addHandler(logging.NullHandler())


def until(condition):
    deadline = time.monotonic() + PATIENCE
    while not condition():
        if time.monotonic() > deadline:
            raise AssertionError("the condition has not come true")
        time.sleep(0.01)


def background(function, *args, **options):
    executor = concurrent.futures.ThreadPoolExecutor(1)
    future = executor.submit(function, *args, **options)
    executor.shutdown(wait=False)
    return future


def address_of(listener):
    return "%s:%d" % listener.getsockname()


def listeners(ports):
    for port in ports:
        try:
            yield socket.create_server(("127.0.0.1", port))
        except OSError:
            continue


def unused_addresses():
    """Like internal/util/ports: the system gives these ports to nobody. A listener on a block's first reserves it."""
    reservations = []  # nodes may still use the earlier blocks
    for reservation in listeners(range(12223, 32223, BLOCK)):
        reservations.append(reservation)
        first = reservation.getsockname()[1]
        for listener in listeners(range(first + 1, first + BLOCK)):
            with listener:
                address = address_of(listener)
            yield address


UNUSED = unused_addresses()


def free_addresses(count):
    return [next(UNUSED) for _ in range(count)]


class Node:
    def __init__(self, *flags):
        self.program = os.path.abspath(os.environ["FOXMQ_BIN"])
        self.home = pathlib.Path(tempfile.mkdtemp())
        self.config = self.home / "foxmq.d"
        self.config.mkdir()
        (self.config / "permissions.toml").write_text(PERMISSIONS)
        self.password = self.run("user", "add", "agent", "--generate-secret").strip()

        self.mqtt, self.mqtts, self.ws, self.wss, self.admin = free_addresses(5)
        command = [
            self.program, "run", "--max-packet-size=1MiB", "--max-inflight=4", "--max-inflight-out=64", "--cluster-addr=127.0.0.1:0",
            f"--mqtt-addr={self.mqtt}", f"--admin-addr={self.admin}", "--mqtts", f"--mqtts-addr={self.mqtts}",
            "--websockets", f"--websockets-addr={self.ws}", "--secure-websockets", f"--secure-websockets-addr={self.wss}", *flags,
        ]
        atexit.register(self.stop)
        self.launch(command)

    def launch(self, command):
        self.process = subprocess.Popen(command, cwd=self.home, env={**os.environ, "FOXMQ_LOG": "error"}, stdout=subprocess.DEVNULL)
        foxmq.connect(self.mqtt, username="agent", password=self.password, timeout=PATIENCE).close()

    def run(self, *args):
        done = subprocess.run([self.program, *args], cwd=self.home, capture_output=True, text=True, timeout=PATIENCE)
        assert done.returncode == 0, done.stderr
        return done.stdout

    def administer(self, *args):
        return self.run(*args, f"--admin-addr={self.admin}")

    def restore(self, backup):
        self.process.kill()
        self.process.wait()
        self.run("restore", backup)
        self.launch(self.process.args)

    def stop(self):
        self.process.kill()
        self.process.wait()
        shutil.rmtree(self.home)


node = functools.cache(Node)


class Proxy:
    def __init__(self, host="127.0.0.1", port=0):
        self.refusing = False
        self.held = None  # the probes that wait, each with its socket
        self.rewrite = lambda data: data  # for both directions
        self._holding = threading.Lock()
        self._listener = socket.create_server((host, port))
        self.address = address_of(self._listener)
        self._clients = []
        self._nodes = []
        self._muted = set()
        threading.Thread(target=self._accept, daemon=True).start()

    def mute(self):
        """Drop what the node sends on the present connections."""
        self._muted.update(self._nodes)

    def mute_clients(self):
        """Drop what the clients send on the present connections."""
        self._muted.update(self._clients)

    def cut(self):
        """End the present connections for the clients. The node does not notice, as if it had died."""
        self._muted.update(self._clients + self._nodes)
        shut(self._clients)

    def reset(self):
        """End the present connections on both sides. To the node, the clients have closed them."""
        shut(self._nodes + self._clients)

    @contextlib.contextmanager
    def outage(self, client):
        self.refusing = True
        self.cut()
        until(lambda: client.server is None)
        yield
        self.refusing = False

    @contextlib.contextmanager
    def stall(self):
        """Hold probes back, as a node without a quorum does."""
        self.held = []
        yield
        with self._holding:
            for target, probe in self.held:
                with contextlib.suppress(OSError):
                    target.sendall(probe)
            self.held = None

    def close(self):
        sockets = [self._listener, *self._clients, *self._nodes]
        shut(sockets)
        for each in sockets:
            each.close()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                client, _ = self._listener.accept()
                if self.refusing:
                    client.close()
                    continue

                server = socket.create_connection(tuple(node().mqtt.split(":")))
                self._clients.append(client)
                self._nodes.append(server)
                for ends in ((client, server), (server, client)):
                    threading.Thread(target=self._relay, args=ends, daemon=True).start()

    def _relay(self, source, target):
        with contextlib.suppress(OSError):
            target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            while data := source.recv(65536):
                if source not in self._muted:
                    target.sendall(self._hold_probes(target, self.rewrite(data)))
        if source not in self._muted:
            shut([target])

    def _hold_probes(self, target, data):
        with self._holding:
            if self.held is None:
                return data
            self.held += [(target, probe) for probe in PROBE.findall(data)]
            return PROBE.sub(b"", data)


def shut(sockets):
    for each in list(sockets):
        with contextlib.suppress(OSError):
            each.shutdown(socket.SHUT_RDWR)


class Case(unittest.TestCase):
    """Each test has its own topics, a client behind the proxy, and another that is connected directly."""

    def setUp(self):
        self.name = self.id().replace(".", "-")[-48:]
        self.a, self.b, self.c, self.all = (f"test/{self.name}/{level}" for level in "abc#")

        # asyncio only logs the exceptions of the background thread.
        crashes = []
        handler = logging.Handler(logging.ERROR)
        handler.emit = lambda record: crashes.append(handler.format(record))
        logging.getLogger("asyncio").handlers = [handler]
        self.addCleanup(self.assertEqual, crashes, [])

        self.proxy = Proxy()
        self.addCleanup(self.proxy.close)
        self.client = self.connect(self.proxy.address)
        self.other = self.connect()

    def connect(self, servers=None, **options):
        defaults = {"username": "agent", "password": node().password, "timeout": PATIENCE, "keep_alive": PATIENCE}
        client = foxmq.connect(servers or node().mqtt, **{**defaults, **options})
        self.addCleanup(client.close)
        return client

    def value(self, topic):
        found = self.other.get(topic)
        return found and found.text

    def expect(self, stream, *wanted):
        """Check the next messages, each given as topic and text."""
        messages = [stream.next(PATIENCE) for _ in wanted]
        self.assertEqual([(message.topic, message.text) for message in messages], list(wanted))

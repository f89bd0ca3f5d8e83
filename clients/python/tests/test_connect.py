import asyncio
import contextlib
import math
import signal
import socket
import subprocess
import sys
import threading
from unittest import mock

import foxmq
from foxmq._connection import Connection
from foxmq._logins import FIRST_PAUSE, Logins
from foxmq._options import parse_servers
from foxmq._packets import BAD_LOGIN
from harness import BRIEF, PATIENCE, Case, address_of, background, free_addresses, node, until


class Connect(Case):
    def listen(self):
        listener = socket.create_server(("127.0.0.1", 0))
        self.addCleanup(listener.close)
        return listener

    def test_addresses(self):
        servers = parse_servers("a, b:1,[::1]:2,mqtt://[::1],ws://c/x", None)
        self.assertEqual([(s.host, s.port) for s in servers], [("a", 1883), ("b", 1), ("::1", 2), ("::1", 1883), ("c", 8080)])
        for bad in ("", "a:b", "a:0", "http://a", "mqtt://user:secret@a", "::1"):
            self.assertRaises(ValueError, parse_servers, bad, None)

    def test_transports(self):
        [ca_file] = node().config.rglob("key_0.crt")
        large = bytes(range(256)) * 1000
        for server, trusted in ((node().mqtts, ca_file), (f"ws://{node().ws}", None), (f"wss://{node().wss}", ca_file)):
            with self.subTest(server), self.connect(server, ca_file=trusted) as client:
                version = client.publish(self.a, large, retain=True)
                found = client.get(self.a)
                self.assertEqual((found.payload, found.version), (large, version))

        self.assertRaisesRegex(foxmq.Denied, f"{node().mqtts}.*not trusted", self.connect, node().mqtts, tls=True)
        self.assertRaisesRegex(ValueError, "not encrypted", self.connect, f"mqtt://{node().mqtt}", ca_file=ca_file)

    def test_node_that_may_not_serve_the_user_is_skipped(self):
        def refuse():
            client, _ = listener.accept()
            self.addCleanup(client.close)
            client.recv(4096)
            client.sendall(b"\x20\x18\x00\x87\x15\x26\x00\x0bfoxmq-trust\x00\x05nodes")

        listener = self.listen()
        background(refuse)
        self.assertEqual(self.connect([address_of(listener), node().mqtt]).server, node().mqtt)
        background(refuse)
        self.assertRaises(foxmq.Denied, self.connect, address_of(listener))

    def test_wrong_password(self):
        self.assertRaisesRegex(foxmq.Denied, f"{node().mqtt}: cannot log in as 'agent'", self.connect, password="wrong")

    def test_password_is_asked_for_each_time(self):
        wrong = []
        client = self.connect(self.proxy.address, password=lambda: wrong.pop() if wrong else node().password)
        wrong.append("expired")
        self.proxy.cut()
        client.publish(self.a, "back")
        self.assertEqual(wrong, [])

    def test_first_login_goes_on_after_a_refusal(self):
        self.proxy.rewrite = lambda data: data.replace(b"\0\5agent", b"\0\5other")
        self.assertEqual(self.connect([self.proxy.address, node().mqtt]).server, node().mqtt)
        self.assertRaises(foxmq.Denied, self.connect, [self.proxy.address, *free_addresses(1)])

    def test_connections_do_not_repeat_a_stale_token(self):
        def password():
            asked.append(token)
            return token

        def rounds():
            return [take.call_count for take in takes]

        asked, token = [], node().password
        client = self.connect(self.proxy.address, password=password)
        for _ in range(4):
            client.work(self.name, lambda job: client.reply(job, "done"), filter=self.a)
        links = [client._async._link, *(jobs._link for jobs in client._async._workers)]
        takes = [mock.Mock(wraps=link._servers.take) for link in links]
        for link, take in zip(links, takes):
            link._servers.take = take

        # The clock stands, so the first pause lasts. No link gives up waiting for a refusal.
        patient = mock.patch.multiple("foxmq._link", FIRST_PATIENCE=PATIENCE, MAX_PATIENCE=PATIENCE)
        with patient, mock.patch.multiple("foxmq._logins", now=lambda: 0, PATIENCE=PATIENCE):
            token = "stale"
            self.proxy.reset()
            until(lambda: min(rounds()) >= 3)
            token = node().password
        self.assertEqual(asked.count("stale"), 2)  # by the client's own connection, and by one worker
        self.assertEqual(self.other.request(self.a, "job").text, "done")

    def test_new_password_ends_the_pause_after_a_stale_one(self):
        # The clock moves only to the end of the first pause, and to the middle of the second.
        token, clock = node().password, 0
        client = self.connect(self.proxy.address, password=lambda: token)
        refused = mock.patch.object(Logins, "_pause", autospec=True, side_effect=Logins._pause)
        with mock.patch("foxmq._logins.now", lambda: clock), refused as pause:
            token = "stale"
            self.proxy.reset()
            for refusals in (1, 2):
                until(lambda: pause.call_count == refusals)
                client._async._loop.post((settled := threading.Event()).set)
                self.assertTrue(settled.wait(PATIENCE))
                clock += FIRST_PAUSE

            token = node().password
            client.publish(self.a, "back")

    def test_password_that_is_new_each_time_keeps_its_pauses(self):
        async def ask():
            return b"third"

        async def may_try_in_second_pause():
            logins = Logins()
            for time, password in enumerate([b"first", b"second"]):
                with mock.patch("foxmq._logins.now", lambda: time * FIRST_PAUSE):
                    with contextlib.suppress(foxmq.Denied), logins.attempt("server", lambda: password):
                        raise foxmq.Denied("an unknown user", "server", BAD_LOGIN)
            with mock.patch("foxmq._logins.now", lambda: 2 * FIRST_PAUSE):
                await logins.look_for_new_password("server", ask)
                return await logins.may_try("server")

        self.assertFalse(asyncio.run(may_try_in_second_pause()))

    def test_overlapping_refusals_cause_one_pause(self):
        async def may_try_later():
            logins = Logins()
            with mock.patch("foxmq._logins.now", lambda: 0):
                for _ in range(6):
                    with contextlib.suppress(foxmq.Denied), logins.attempt("server"):
                        raise foxmq.Denied("a stale token", "server", BAD_LOGIN)
            with mock.patch("foxmq._logins.now", lambda: FIRST_PAUSE):
                return await logins.may_try("server")

        self.assertTrue(asyncio.run(may_try_later()))

    def test_password_function_fails(self):
        self.assertRaisesRegex(foxmq.Denied, "StopIteration", self.connect, password=iter([]).__next__)

    def test_unsupported_server(self):
        for connack, cause in ((b"\x20\x03\0\0\0", "not FoxMQ"), (b"\x20\x14\0\0\x11\x26\0\x0bfoxmq-level\0\x017", "level 7")):
            listener = self.listen()
            listener.settimeout(0.1)
            attempt = background(self.connect, address_of(listener))
            while not attempt.done():
                with contextlib.suppress(OSError):
                    peer, _ = listener.accept()
                    self.addCleanup(peer.close)
                    peer.sendall(connack)
            self.assertRaisesRegex(foxmq.Unsupported, cause, attempt.result)

    def test_leaves_servers_that_hang(self):
        client = self.connect([self.proxy.address, address_of(self.listen()), node().mqtt], keep_alive=1)
        self.proxy.refusing = True
        self.proxy.mute()
        until(lambda: client.server == node().mqtt)
        self.proxy.cut()

    def connect_with_frequent_pings(self, servers):
        supervise = Connection.supervise
        with mock.patch.object(Connection, "supervise", lambda connection, _, patience: supervise(connection, BRIEF, patience)):
            return self.connect(servers)

    def test_leaves_a_node_that_is_cut_off(self):
        client = self.connect_with_frequent_pings([self.proxy.address, node().mqtt])
        with self.proxy.stall():
            until(lambda: client.server == node().mqtt)

    def test_stays_if_no_node_has_a_quorum(self):
        client = self.connect_with_frequent_pings(self.proxy.address)
        self.proxy.refusing = True
        owned, watch, poses = client.own(self.a, "1"), client.watch(self.b), self.other.subscribe(self.c)
        with self.proxy.stall():
            until(lambda: self.proxy.held and not watch.synced)
            self.assertRaisesRegex(foxmq.Timeout, "no quorum", client.publish, self.c, "unsent", timeout=BRIEF)
            owned.release()
            client.publish(self.c, "pose", qos=0)
            self.expect(poses, (self.c, "pose"))
        until(lambda: watch.synced and self.value(self.a) is None)

    def test_qos_0_stops_waiting_for_earlier_writes_without_a_quorum(self):
        client = self.connect_with_frequent_pings(self.proxy.address)
        self.proxy.refusing = True
        poses = self.other.subscribe(self.c)
        client._async._link.connection.receive_maximum = 0  # as if the window were full
        client.send(self.a, "waits")
        client.send(self.c, "pose", qos=0)
        with self.proxy.stall():
            self.expect(poses, (self.c, "pose"))
            client._async._link.connection.receive_maximum = 1

    def test_qos_0_does_not_wait_for_another_threads_publish(self):
        poses = self.other.subscribe(self.c)
        outbox, connection = self.client._async._outbox, self.client._async._link.connection
        connection.receive_maximum = 0  # as if the window were full
        published = background(lambda: self.client.publish(self.a, "waits"))
        until(lambda: outbox._waiting)

        self.client.publish(self.c, "pose", qos=0)
        self.expect(poses, (self.c, "pose"))

        connection.receive_maximum = 1
        self.client.publish(self.a, "later")
        published.result(PATIENCE)

    def test_takeover_stops_the_first_client(self):
        messages = self.client.subscribe(self.a)
        twin = self.connect(client_id=self.client.client_id)
        self.assertRaises(foxmq.TakenOver, messages.next, PATIENCE)
        self.assertRaisesRegex(foxmq.TakenOver, twin.client_id, self.client.get, self.a)
        twin.publish(self.a, "alive")

    def test_will_is_sent_only_after_a_crash(self):
        wills = self.other.subscribe(self.a)
        self.connect(will=foxmq.Will(self.a, "closed")).close()
        with self.assertRaises(KeyError), self.connect(will=foxmq.Will(self.a, "crashed")):
            raise KeyError
        self.expect(wills, (self.a, "crashed"))

    def test_close_wakes_all_waiters(self):
        claim = self.client.claim(self.a)
        iterators = [background(list, stream) for stream in (self.client.watch(self.a), self.client.subscribe(self.a))]
        worker = background(self.client.work(self.name, print, filter=self.b).wait)
        with self.proxy.outage(self.client):
            calls = [background(call, self.a, timeout=math.inf) for call in (self.client.get, self.client.claim, self.client.watch)]
            self.client.close()

        for call in calls:
            self.assertRaises(foxmq.Closed, call.result, PATIENCE)
        self.assertEqual([each.result(PATIENCE) for each in (*iterators, worker)], [[], [], None])
        self.assertTrue(claim.lost.wait(PATIENCE))

    def test_ctrl_c_ends_a_busy_process(self):
        program = f"""if True:
            import foxmq, signal, time
            signal.signal(signal.SIGINT, signal.default_int_handler)
            with foxmq.connect({node().mqtt!r}, username="agent", password={node().password!r}) as client:
                client.work({self.name!r}, lambda job: print(flush=True) or time.sleep(1000), filter={self.a!r})
                client.publish({self.a!r}, "job")
                client.claim({self.a!r}, on_waiting=lambda: print(flush=True))
        """
        self.other.claim(self.a)
        process = subprocess.Popen([sys.executable, "-c", program], stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.kill)
        process.stdout.read(2)
        process.send_signal(signal.SIGINT)
        _, errors = process.communicate(timeout=PATIENCE)
        self.assertTrue(errors.endswith("KeyboardInterrupt\n"), errors)

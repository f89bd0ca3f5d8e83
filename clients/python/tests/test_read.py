import contextlib
import itertools
import threading
from unittest import mock

import foxmq
from harness import BRIEF, PATIENCE, PERMISSIONS, Case, background, node, until


class Read(Case):
    def retain(self, topic, payload, **options):
        self.other.publish(topic, payload, retain=True, **options)

    def test_reads_beside_streams(self):
        self.retain(self.a, "0")
        streams = [call(filter) for call in (self.client.watch, self.client.subscribe) for filter in (self.a, self.a, self.all)]
        for n in range(1, 20):
            racing = background(self.client.list, self.all)
            self.retain(self.a, str(n))
            self.assertEqual(self.client.get(self.a).text, str(n))
            self.assertEqual(list(racing.result(PATIENCE)), [self.a])

        streams.pop(0).close()
        self.retain(self.a, "20")
        for stream in streams:
            self.expect(stream, *((self.a, str(n)) for n in range(21)))

    def test_late_answer_is_not_the_next_one(self):
        for n in range(10):
            with contextlib.suppress(foxmq.Timeout):
                self.client.get(self.a, timeout=0)
            self.retain(self.a, str(n))
            self.assertEqual(self.client.get(self.a).text, str(n))

    def test_properties(self):
        user = {"mark": "\ufeff", "foxmq-sender-user": "forged"}
        self.retain(self.a, b"\xff", properties=user, content_type="raw", response_topic=self.b, correlation_data=b"\0")
        found = self.client.get(self.a)
        self.assertEqual((found.properties["mark"], found.sender_user, found.sender_client), ("\ufeff", "agent", self.other.client_id))
        self.assertEqual((found.payload, found.content_type, found.response_topic, found.correlation_data), (b"\xff", "raw", self.b, b"\0"))

    def test_watch_tells_the_differences(self):
        self.retain(self.b, "stays")
        self.retain(self.a, "goes")
        watch = self.client.watch(self.all)
        with self.proxy.outage(self.client):
            until(lambda: not watch.synced)
            self.retain(self.a, "")
            self.retain(self.c, "comes")

        self.expect(watch, (self.b, "stays"), (self.a, "goes"), (self.a, ""), (self.c, "comes"))
        self.assertEqual((set(watch.state), watch.synced), ({self.b, self.c}, True))
        self.assertRaises(foxmq.Timeout, watch.next, BRIEF)

    def test_watch_waits_for_its_permission(self):
        rules = node().config / "permissions.toml"
        self.addCleanup(rules.write_text, PERMISSIONS)
        self.retain(self.a, "old")
        self.retain(self.b, "gone")
        watches = [self.other.watch(self.all), self.client.watch(self.all)]
        self.other.subscribe(self.all, session=False)  # replaces the watch's subscription

        # One learns of the loss from a notice, and the other from a refusal on its next connection.
        with self.assertLogs("foxmq", "WARNING") as logs:
            with self.proxy.outage(self.client):
                rules.write_text(PERMISSIONS.replace("topic = [", f'topic = [{{ filter = "{self.all}", allowed = ["publish"] }},'))
                until(lambda: not watches[0].synced)
            until(lambda: str(logs.output).count("waits for its permission") >= 2)
        self.assertRaises(foxmq.Denied, self.other.watch, self.all)
        self.retain(self.a, "new")
        self.retain(self.b, "")
        self.assertEqual([watch.synced for watch in watches], [False, False])

        rules.write_text(PERMISSIONS)
        for watch in watches:
            self.expect(watch, (self.a, "old"), (self.b, "gone"), (self.b, ""), (self.a, "new"))
            until(lambda: watch.synced)

    def test_presence_has_no_ghosts_or_repeats(self):
        topic = f"$foxmq/presence/{self.other.client_id}"
        streams = [self.client.watch(topic), self.client.subscribe(topic)]
        present = self.client.get(topic).text
        for stream in streams:
            self.expect(stream, (topic, present))
            self.assertRaises(foxmq.Timeout, stream.next, BRIEF)

        with self.proxy.outage(self.client):
            self.other.close()
        self.expect(streams[0], (topic, ""))

    def test_watch_drops_expired_values(self):
        watch = self.client.watch(self.all)
        self.retain(self.a, "renewed", expiry=1)
        self.retain(self.b, "expires", expiry=1)
        self.retain(self.c, "ends", until=0.1)
        self.retain(self.a, "stays")
        until(lambda: [value.text for value in watch.state.values()] == ["stays"])

    def test_gap_is_told_without_a_next_message(self):
        self.retain(self.a, "old")
        gap = threading.Event()
        messages = self.client.subscribe(self.all, on_gap=gap.set)
        reader = background(self.expect, messages, (self.a, "old"), (self.b, "new"))
        self.proxy.cut()
        self.assertTrue(gap.wait(PATIENCE))
        self.retain(self.b, "new")
        reader.result(PATIENCE)

    @mock.patch("foxmq._subscription.MAX_WAITING_BYTES", 2000)
    @mock.patch("foxmq._watch.MAX_WAITING_BYTES", 2000)
    def test_slow_readers_are_bounded(self):
        self.retain(self.b, "goes")
        watch, messages = self.client.watch(self.all), self.client.subscribe(self.a)
        self.expect(watch, (self.b, "goes"))
        self.retain(self.b, "")
        for n in range(20):
            self.retain(self.a, str(n))
        self.client.get(self.c)  # follows all those messages
        self.client.subscribe(self.c)  # likewise, on the connection for subscriptions

        self.assertEqual(messages.gaps, 1)
        self.expect(watch, (self.b, ""))
        self.assertGreater(int(watch.next(0).text), 15)

    def test_a_watch_that_is_read_late_yields_every_change(self):
        watch = self.client.watch(self.all)
        changes = [(self.a, f"{n:100000}") for n in range(40)] + [(self.b, "last")]
        for change in changes:
            self.retain(*change)
        until(lambda: self.b in watch.state)
        self.expect(watch, *changes)

    @mock.patch("foxmq._watch.MAX_WAITING_BYTES", 1 << 20)
    def test_a_watch_that_nobody_reads_stays_within_its_limit(self):
        self.retain(self.b, "stays")
        unread = self.client.watch(self.all)
        for n in range(40):
            self.retain(f"{self.a}/{n}", "x" * 100_000)
            self.retain(f"{self.a}/{n}", "")
        self.retain(self.c, "last")
        until(lambda: self.c in unread.state)

        def changes(watch):
            return list(itertools.takewhile(lambda message: message.topic != self.c, watch))

        state = {}
        with self.assertLogs("foxmq", "WARNING") as logs:
            kept = changes(unread)
        self.assertIn("skips to the latest values", "".join(logs.output))
        for message in kept:
            state[message.topic] = message.text
        self.assertEqual({topic: text for topic, text in state.items() if text}, {self.b: "stays"})
        self.assertLess(sum(len(message.payload) for message in kept), 1 << 20)

    def test_large_state(self):
        for batch in range(32):
            self.other.transact([], lambda _: {f"{self.a}/{batch}/{n}": "x" for n in range(64)})
        self.assertEqual(len(self.client.watch(self.all).state), 32 * 64)

    def test_direct_messages(self):
        topic = f"$to/{self.client.client_id}/orders"
        self.other.publish(topic, "early")
        self.client.get(self.a)
        messages = self.client.subscribe("$to/#")
        self.other.publish(topic, "late")
        self.expect(messages, (topic, "early"), (topic, "late"))

    def test_unordered_messages_after_a_read(self):
        def bypasses():
            self.other.publish(self.a, "pose", qos=0)
            return messages.next(PATIENCE).position is None

        node().administer("unordered", "set", self.all)
        messages = self.client.subscribe(self.a)
        until(bypasses)
        messages = self.client.subscribe(self.a, session=False)
        until(bypasses)
        self.client.get(self.a)
        later = self.client.subscribe(self.b, session=False)  # returns only when the node has handled the read's packets too
        self.assertTrue(bypasses())
        self.other.publish(self.b, "first", qos=0)
        self.expect(later, (self.b, "first"))

from unittest import mock

import foxmq
from foxmq._subscription import moment_of
from harness import PATIENCE, PERMISSIONS, Case, node, until


class Session(Case):
    def test_messages_come_once_and_in_order(self):
        def publish(numbers):
            for n in numbers:
                self.other.publish(self.a, n, retain=int(n) % 2 == 0)
            return [(self.a, n) for n in numbers]

        streams = [self.client.subscribe(filter) for filter in (self.a, self.a, self.all)]
        self.proxy.mute_clients()  # without their acknowledgements, the node sends these again
        sent = publish("012")
        for stream in streams:
            self.expect(stream, *sent)

        with self.proxy.outage(self.client):
            sent = publish("34567")
        self.expect(self.client.subscribe(self.a), (self.a, "6"))
        sent += publish("89")
        for stream in streams:
            self.expect(stream, *sent)

    def test_a_lost_session_leaves_the_retained_values(self):
        client = self.connect(self.proxy.address, client_id="loser")
        messages = client.subscribe(self.all)
        with self.proxy.outage(client):
            self.other.publish(self.b, "earlier", retain=True)
            self.other.publish(self.a, "later", retain=True)
            session = next(word for word in node().administer("session", "list").split() if word.startswith("loser/"))
            self.connect(client_id=session).close()
        self.expect(messages, (self.a, "later"), (self.b, "earlier"))
        self.assertEqual(messages.gaps, 1)

    def test_restored_session_delivers_what_it_has_collected(self):
        messages = self.client.subscribe(self.a)
        node().administer("backup", "saved")
        self.client.subscribe(self.a)  # with other identifiers than the backup has
        for _ in range(30):
            self.other.publish(self.a, "before")
            self.expect(messages, (self.a, "before"))

        with self.proxy.outage(self.client):
            node().restore("saved")
            self.other.publish(self.a, "plain")
            self.other.publish(self.a, "retained", retain=True)
        self.client.subscribe(self.a)
        self.other.publish(self.a, "end")
        self.expect(messages, (self.a, "plain"), (self.a, "retained"), (self.a, "end"))

    def test_restored_cluster_has_passed_the_old_position(self):
        messages = self.client.subscribe(self.a, session=False)
        node().administer("backup", "passed")
        for _ in range(30):
            self.other.publish(self.a, "before")
            self.expect(messages, (self.a, "before"))

        with self.proxy.outage(self.client):
            node().restore("passed")
            self.other.publish(self.a, "retained", retain=True)
            for _ in range(40):
                self.other.publish(self.b, "x")
        self.client.subscribe(self.a, session=False)
        self.other.publish(self.a, "end")
        self.expect(messages, (self.a, "retained"), (self.a, "end"))

    def test_message_is_newer_by_its_time_or_by_its_position(self):
        def moment(hour, index, *other):
            message = foxmq.Message("t", b"", position=(index, 0), properties={"foxmq-time": f"2030-01-01T{hour}:00:00Z"})
            return moment_of(message, *other)

        newest = moment(15, 10)
        self.assertGreater(moment(16, 9, newest), newest, "after a restore")
        self.assertGreater(moment(14, 11, newest), newest, "after the time was set back")
        self.assertLess(moment(14, 9, newest), newest)

    def test_close_ends_the_session(self):
        client = self.connect(client_id="closer")
        client.subscribe(self.a)
        self.assertIn("closer/", node().administer("session", "list"))
        client.close()
        until(lambda: "closer/" not in node().administer("session", "list"))

    def test_close_during_a_reconnect_ends_the_session(self):
        client = self.connect(self.proxy.address, client_id="hasty")
        client.subscribe(self.a)
        with self.proxy.stall(), mock.patch("foxmq._link.FIRST_PATIENCE", PATIENCE):
            self.proxy.reset()
            until(lambda: len(self.proxy.held) >= 3)  # of both clients, and of the session
            client.close()
        until(lambda: "hasty/" not in node().administer("session", "list"))

    def test_permission_for_only_the_own_id(self):
        self.expect_no_session(self.connect(client_id="narrow"), "private/narrow")

    def test_wide_filter_has_the_topics_of_the_own_id(self):
        for client in (self.connect(client_id="wide"), self.client):
            self.expect_no_session(client, f"private/{client.client_id}", f"+/{client.client_id}")

    def test_later_rule_by_id_ends_the_subscription(self):
        narrowed, other = self.client.subscribe("later/#"), self.client.subscribe(self.a)
        file = node().config / "permissions.toml"
        rules = '{ filter = "later/%c", allowed = ["subscribe"] }, { filter = "later/#", allowed = [] },'
        with self.assertLogs("foxmq", "ERROR") as logs:
            file.write_text(PERMISSIONS.replace("topic = [", f"topic = [{rules}"))
            self.assertRaisesRegex(foxmq.Denied, "%u", narrowed.next, PATIENCE)
        self.assertIn("later/# has ended", logs.output[0])

        self.client.publish(self.a, "x")
        self.expect(other, (self.a, "x"))

    def test_older_node_must_permit_the_whole_filter(self):
        with mock.patch("foxmq._session.SECONDARY_LEVEL", 1000):
            self.expect_no_session(self.client, "older/a/b", "+/a/b")
            messages = self.client.subscribe(self.all)
            with self.proxy.outage(self.client):
                self.other.publish(self.a, "kept")
            self.expect(messages, (self.a, "kept"))

    def test_refused_login_is_tried_again(self):
        passwords = [node().password, "wrong", node().password]
        client = self.connect(client_id="retrier", password=passwords.pop)
        self.expect_no_session(client, self.a)
        self.expect_no_session(client, self.b)
        with mock.patch("foxmq._session.RETRY_AFTER", 0, create=True):
            client.subscribe(self.c)
        self.assertIn("retrier/", node().administer("session", "list"))

    def test_takeover_is_a_gap(self):
        messages = self.connect(client_id="taken").subscribe(self.a)
        session = next(word for word in node().administer("session", "list").split() if word.startswith("taken/"))
        self.connect(client_id=session).close()
        self.other.publish(self.a, "x", retain=True)
        self.expect(messages, (self.a, "x"))
        self.assertTrue(messages.gaps)

    def test_quota_without_room_for_a_session(self):
        node().administer("quota", "set", "agent", "--connections=1")
        self.addCleanup(node().administer, "quota", "set", "agent", "--connections=none")
        self.expect_no_session(self.client, self.a)
        self.expect_no_session(self.client, self.b)

    def expect_no_session(self, client, topic, filter=None):
        with self.assertLogs("foxmq", "WARNING"):
            messages = client.subscribe(filter or topic)
        client.publish(topic, "x")
        self.expect(messages, (topic, "x"))

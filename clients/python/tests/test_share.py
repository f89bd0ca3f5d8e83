"""Shared subscriptions."""

import asyncio
import concurrent.futures
import queue
from unittest import mock

import foxmq
import foxmq.aio
from harness import BRIEF, PATIENCE, Case, node, until

WINDOW = 64  # the node sends a member this many unacknowledged messages
BACKLOG = WINDOW + 10


class Share(Case):
    def setUp(self):
        super().setUp()
        self.group = f"$share/group/{self.a}"

    def numbered(self, *numbers):
        return [(self.a, str(n)) for n in range(*numbers)]

    def member_with_backlog(self, client):
        """Return a member that has read two messages of the backlog, and has received as many more as it can."""
        member = client.subscribe(self.group)
        for message in self.numbered(BACKLOG):
            self.other.send(*message)
        self.other.flush()
        self.expect(member, *self.numbered(2))
        until(lambda: len(member._async._inbox._queue) == WINDOW)
        return member

    def test_members_take_turns(self):
        for session in (True, False):
            with self.client.subscribe(self.group, session=session) as first, self.client.subscribe(self.group, session=session) as second:
                for n, member in enumerate([first, second] * 2):
                    self.other.publish(self.a, str(n))
                    self.expect(member, (self.a, str(n)))

    def test_the_group_gets_unread_messages_back(self):
        ends = {
            "the subscription is closed": lambda client, member: member.close(),
            "the client is closed": lambda client, member: client.close(),
        }
        for name, end in ends.items():
            with self.subTest(name):
                member = self.member_with_backlog(self.client)
                with self.other.subscribe(self.group) as heir:
                    end(self.client, member)
                    self.expect(heir, *self.numbered(2, BACKLOG))
                    self.assertRaises(foxmq.Closed, member.next)

    def test_a_member_that_is_cut_off_does_not_read_what_another_gets(self):
        member = self.member_with_backlog(self.client)
        heir = self.other.subscribe(self.group)
        self.proxy.refusing = True
        self.proxy.reset()
        self.expect(heir, *self.numbered(2, BACKLOG))
        until(lambda: not member._async._inbox.link.connection)
        self.assertRaises(foxmq.Timeout, member.next, BRIEF)

    def test_the_only_member_keeps_its_backlog_through_a_reconnect(self):
        member = self.member_with_backlog(self.client)
        self.proxy.reset()
        until(lambda: member.gaps == 1)
        self.other.publish(self.a, str(BACKLOG))
        self.expect(member, *self.numbered(2, BACKLOG + 1))

    def test_an_unread_subscription_holds_up_nothing_else(self):
        self.member_with_backlog(self.client)
        streams = [self.client.subscribe(self.b), self.client.watch(self.b), self.client.subscribe(f"$share/group/{self.b}")]
        self.client.publish(self.b, "x", retain=True)
        for stream in streams:
            self.expect(stream, (self.b, "x"))

    def test_a_permission_for_the_client_id_alone_works_with_a_warning(self):
        client = self.connect(client_id=self.name)
        with self.assertLogs("foxmq", "WARNING") as logs:
            member = client.subscribe(f"$share/group/private/{self.name}")
        self.assertIn("will lose unread messages", logs.output[0])

        client.publish(f"private/{self.name}", "x")
        self.expect(member, (f"private/{self.name}", "x"))

    def test_a_member_without_a_session_counts_what_it_loses(self):
        member = self.client.subscribe(self.group, session=False)
        for message in self.numbered(3):
            self.other.publish(*message)
        self.expect(member, *self.numbered(1))
        until(lambda: len(member._async._inbox._queue) == 2)

        with self.assertLogs("foxmq", "WARNING") as logs:
            member.close()
        self.assertIn("unread messages are lost (2)", logs.output[0])

    def test_many_subscriptions_at_once_make_one_refused_login(self):
        def password():
            logins.append("wrong" if logins else node().password)
            return logins[-1]

        async def subscribe_all():
            async with await foxmq.aio.connect(node().mqtt, username="agent", password=password, timeout=PATIENCE) as client:
                await asyncio.gather(*(client.subscribe(f"{self.group}/{n}") for n in range(3)))

        logins = []
        asyncio.run(subscribe_all())
        self.assertEqual(logins[1:], ["wrong"])

    def test_a_message_whose_acknowledgement_is_lost_comes_once(self):
        member = self.client.subscribe(self.group)
        self.other.publish(self.a, "0")
        until(lambda: member._async._inbox._queue)
        with mock.patch.object(member._async._inbox, "_acknowledge_read", member._async._inbox._read.clear):
            self.expect(member, *self.numbered(1))
        self.proxy.reset()

        until(lambda: member.gaps == 1)
        self.other.publish(self.a, "1")
        self.expect(member, *self.numbered(1, 2))

    def kill_a_member(self, group, **options):
        client = self.connect(self.proxy.address, **options)
        member = client.subscribe(group)
        self.proxy.refusing = True
        self.proxy.reset()
        until(lambda: not member._async._inbox.link.connection)
        client.close()

    def test_a_successor_first_gets_what_has_waited_for_a_dead_member(self):
        self.kill_a_member(self.group)
        for message in self.numbered(BACKLOG):
            self.other.publish(*message)

        successor = self.connect().subscribe(self.group)
        self.other.publish(self.a, str(BACKLOG))
        self.expect(successor, *self.numbered(BACKLOG + 1))

    def test_a_subscribe_that_times_out_leaves_an_inherited_backlog(self):
        self.kill_a_member(self.group, client_id=self.name)
        self.other.publish(self.a, "0")

        restarted = self.connect(client_id=self.name)
        with mock.patch("foxmq._member.MemberRoutes._subscribe"):
            self.assertRaises(foxmq.Timeout, restarted.subscribe, self.group, timeout=BRIEF)
        until(lambda: all(member.link.has_ended for member in restarted._async._session._members.values()))
        self.expect(restarted.subscribe(self.group), *self.numbered(1))

    def test_a_restarted_program_has_the_same_id_in_its_group(self):
        def member_ids():
            with self.connect(client_id=self.name) as client:
                return [client.subscribe(self.group)._async._inbox.link.options.client_id for _ in range(2)]

        first = member_ids()
        self.assertEqual(len(set(first)), 2)
        self.assertEqual(member_ids(), first)


class AtAQuota(Case):
    """The user has room for two connections."""

    def setUp(self):
        super().setUp()
        self.group = f"$share/group/{self.a}"
        self.name = self.name.lstrip("-")  # or commands would take it for a flag
        password = node().administer("user", "add", "--cluster", self.name, "--generate-secret").strip()
        node().administer("user", "permit", "--cluster", self.name, "--superuser")
        node().administer("quota", "set", self.name, "--connections=2")
        self.login = {"username": self.name, "password": password}
        self.limited = self.connect(**self.login)

    def test_a_member_makes_room_and_loses_nothing(self):
        member = self.limited.subscribe(self.group)
        messages = [(self.a, str(n)) for n in range(BACKLOG + 1)]
        for message in messages[:-1]:
            self.other.publish(*message)
        self.expect(member, *messages[:2])

        jobs = queue.Queue()
        self.limited.work(self.name, jobs.put, filter=self.b)
        self.other.publish(self.b, "job")
        self.other.publish(*messages[-1])
        self.assertEqual(jobs.get(timeout=PATIENCE).text, "job")
        self.expect(member, *messages[2:])

    def test_a_member_makes_no_room_for_another_program(self):
        member = self.limited.subscribe(self.group)
        self.other.publish(self.a, "unread")
        self.assertRaises(foxmq.Timeout, self.connect, timeout=BRIEF, **self.login)

        successor = self.other.subscribe(self.group)
        member.close()
        self.expect(successor, (self.a, "unread"))

    def test_a_member_keeps_its_session_if_the_refusal_passes(self):
        node().administer("quota", "set", self.name, "--connections=3")
        member = self.limited.subscribe(self.group)
        visitor = self.connect(**self.login)

        with mock.patch("foxmq._session.MAX_WAIT_FOR_ROOM", PATIENCE), concurrent.futures.ThreadPoolExecutor() as pool:
            worker = pool.submit(self.limited.work, self.name, print, filter=self.b, timeout=10 * PATIENCE)
            until(lambda: any(jobs.link.has_lacked_room_for(0.5) for jobs in self.limited._async._workers))
            visitor.close()
            worker.result()
        self.assertTrue(member._async._inbox.has_session)

    def test_a_member_goes_on_if_a_worker_takes_its_place_in_an_outage(self):
        member = self.limited.subscribe(self.group)
        link = member._async._inbox.link

        with mock.patch.object(link, "_dial", side_effect=foxmq.Error("the node is down")):
            self.limited._async._loop.post(link.connection.close)
            until(lambda: link.is_unreachable)
            self.other.publish(self.a, "waits")
            self.limited.work(self.name, print, filter=self.b)
        self.expect(member, (self.a, "waits"))

    def test_an_earlier_worker_gets_room_if_a_new_one_takes_its_place(self):
        node().administer("quota", "set", self.name, "--connections=3")
        self.limited.subscribe(self.group)
        jobs = queue.Queue()
        link = self.limited.work(self.name, jobs.put, filter=self.b)._async._jobs.link
        until(lambda: all(task.get_coro().__name__ != "make_room_for" for task in self.limited._async._loop._tasks.copy()))

        with mock.patch.object(link, "_dial", side_effect=foxmq.Error("the node is down")):
            self.limited._async._loop.post(link.connection.close)
            until(lambda: link.is_unreachable)
            self.limited.work(f"{self.name}-2", print, filter=self.c)
        self.other.publish(self.b, "job")
        self.assertEqual(jobs.get(timeout=PATIENCE).text, "job")

    def test_an_outage_does_not_count_as_time_without_room(self):
        self.connect(**self.login)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            worker = pool.submit(self.limited.work, self.name, print, filter=self.b)
            until(lambda: any(jobs.link.quota_refusals for jobs in self.limited._async._workers))
            [jobs] = self.limited._async._workers

            with mock.patch.object(jobs.link, "_dial", side_effect=foxmq.Error("the node is down")):
                until(lambda: not jobs.link.has_lacked_room_for(0))
                node().administer("quota", "set", self.name, "--connections=3")
            worker.result()

    def test_a_worker_moves_only_one_member(self):
        node().administer("quota", "set", self.name, "--connections=3")
        members = [self.limited.subscribe(self.group) for _ in range(2)]
        node().administer("quota", "set", self.name, "--connections=1")

        with mock.patch("foxmq._session.MAX_WAIT_FOR_ROOM", 0.1), concurrent.futures.ThreadPoolExecutor() as pool:
            worker = pool.submit(self.limited.work, self.name, print, filter=self.b)
            until(lambda: not members[1]._async._inbox.has_session)
            until(lambda: any(jobs.link.has_lacked_room_for(1) for jobs in self.limited._async._workers))
            node().administer("quota", "set", self.name, "--connections=3")
            worker.result()
        self.assertEqual([member._async._inbox.has_session for member in members], [True, False])

    def test_a_member_that_is_moving_ends_with_its_client(self):
        member = self.limited.subscribe(self.group)
        client = self.limited._async

        def move_and_end():
            client._session._free_a_place()
            client._loop.end(foxmq.Closed("the client is closed"))

        client._loop.post(move_and_end)
        self.assertRaises(foxmq.Closed, member.next, timeout=PATIENCE)

    def test_a_member_keeps_its_session_beside_an_ordinary_subscription(self):
        member = self.limited.subscribe(self.group)
        plain = self.limited.subscribe(self.b)
        self.other.publish(self.b, "x")
        self.expect(plain, (self.b, "x"))
        self.assertTrue(member._async._inbox.has_session)

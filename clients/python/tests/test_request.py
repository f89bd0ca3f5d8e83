"""Request and reply, among clients and with the commands."""

import asyncio
import subprocess

import foxmq
from foxmq._request import Requests
from harness import BRIEF, PATIENCE, Case, background, node, until


class Request(Case):
    def command(self, *args):
        host, port = node().mqtt.split(":")
        return [node().program, *args, "-h", host, "-p", port, "-u", "agent", "-P", node().password]

    def test_each_request_gets_its_own_reply(self):
        requests = self.other.subscribe(self.a)
        calls = [background(self.client.request, self.a, str(n)) for n in range(8)]
        for request in reversed([requests.next(PATIENCE) for _ in calls]):
            self.other.publish(request.response_topic, "stray", correlation_data=b"other")
            self.other.reply(request, request.text * 2, content_type="text/plain")
            self.other.reply(request, "second")

        replies = [call.result(PATIENCE) for call in calls]
        self.assertEqual([(reply.text, reply.content_type) for reply in replies], [(str(n) * 2, "text/plain") for n in range(8)])
        self.assertRegex(request.response_topic, "^foxmq/agent/client/")

    def test_worker_replies(self):
        self.other.work(self.name, lambda job: self.other.reply(job, job.text.upper()), filter=self.a)
        self.assertEqual(self.client.request(self.a, "job").text, "JOB")

    def test_reply_waits_through_an_outage(self):
        requests = self.other.subscribe(self.a)
        call = background(self.client.request, self.a, "question")
        request = requests.next(PATIENCE)
        with self.proxy.outage(self.client):
            self.other.reply(request, "answer")
        self.assertEqual(call.result(PATIENCE).text, "answer")

    def test_errors(self):
        self.assertRaises(foxmq.Denied, self.client.request, "secret/a", "x")
        self.assertRaises(foxmq.Denied, self.client.request, self.a, "x", response_topic="secret/a")
        with self.assertRaisesRegex(foxmq.NoReply, "no reply from") as raised:
            self.client.request(self.a, "x", timeout=BRIEF)
        self.assertIsInstance(raised.exception, TimeoutError)

        requests = self.other.subscribe(self.b)
        call = background(self.client.request, self.b, "sent")
        requests.next(PATIENCE)
        with self.proxy.outage(self.client):
            self.assertRaises(foxmq.Timeout, self.client.request, self.b, "unsent", timeout=BRIEF)
            self.client.close()
        self.assertRaisesRegex(foxmq.UnknownOutcome, "closed", call.result, PATIENCE)

    def test_error_names_a_drop(self):
        def error():
            with self.assertRaises(TimeoutError) as raised:
                self.client.request(self.a, "x", timeout=next(patience))
            return str(raised.exception)

        patience = (0.1 * 2**n for n in range(10))  # on a busy machine, the time may be over before the node has answered
        self.other.work(self.name, print, filter=self.a, settings={"max-messages": 1}).stop()
        self.other.publish(self.a, "fills the queue")
        until(lambda: "dropped the request (queue_full)" in error())

    def test_user_name_with_a_wildcard(self):
        requests = Requests(None, None, None, "alice+test@example.com")
        self.assertRaisesRegex(ValueError, "pass response_topic", requests.choose_topic, None)
        self.assertEqual(requests.choose_topic(self.a), self.a)

    def test_topics_that_get_no_reply(self):
        forms = ["$foxmq/atomic", *(f"$foxmq/{form}/x" for form in ("first", "delay", "until", "durable"))]
        for topic in (None, *forms, "foxmq/u/durable/x", "$election/team/durable/x", "$delayed/1/x"):
            with self.subTest(topic):
                self.assertRaises(ValueError, self.client.reply, foxmq.Message(self.a, b"", response_topic=topic), "x")
        self.assertRaises(TypeError, self.client.reply, self.a, "x")

    def test_cancelled_request_leaves_nothing(self):
        async def ask():
            async with foxmq.aio.connect(node().mqtt, username="agent", password=node().password, timeout=PATIENCE) as client:
                requests = await client.subscribe(self.a)
                cancelled = asyncio.create_task(client.request(self.a, "1"))
                late = await requests.next(PATIENCE)
                cancelled.cancel()
                await client.reply(late, "late")

                call = asyncio.create_task(client.request(self.a, "2"))
                await client.reply(await requests.next(PATIENCE), "answer")
                self.assertEqual((await call).text, "answer")
                self.assertTrue(cancelled.cancelled())
                self.assertEqual([mailbox.waiting for mailbox in client._requests._mailboxes.values()], [{}])

        asyncio.run(ask())

    def test_request_of_a_task_does_not_follow_a_later_write(self):
        async def ask():
            async with foxmq.aio.connect(
                self.proxy.address, username="agent", password=node().password, timeout=PATIENCE, keep_alive=PATIENCE
            ) as client:
                await client.request(self.c, "subscribes to the replies")

                self.proxy.mute()
                request = asyncio.create_task(client.request("secret/a", "its refusal is lost"))
                await asyncio.to_thread(until, lambda: client._outbox._in_flight)
                await client.send(self.a, "later", retain=True)
                await asyncio.to_thread(until, lambda: self.value(self.a))
                self.proxy.cut()
                await request

        self.other.work(self.name, lambda job: self.other.reply(job, "x"), filter=self.c)
        self.assertRaisesRegex(foxmq.Refused, "later write", asyncio.run, ask())

    def test_command_requests(self):
        requests = self.client.subscribe(self.a)
        command = self.command("request", self.a, "ping", f"--timeout={PATIENCE}s")
        call = background(subprocess.run, command, capture_output=True, text=True)
        self.client.reply(requests.next(PATIENCE), "pong")
        self.assertEqual(call.result(PATIENCE).stdout, "pong\n")

    def test_command_replies(self):
        def answered():
            try:
                return self.client.request(self.a, "ping", timeout=next(patience)).text == "pong"
            except TimeoutError:  # the command may not have subscribed yet
                return False

        patience = (0.1 * 2**n for n in range(20))
        replier = subprocess.Popen(self.command("reply", self.a, "pong"), stdout=subprocess.DEVNULL)
        self.addCleanup(replier.wait)
        self.addCleanup(replier.kill)
        until(answered)

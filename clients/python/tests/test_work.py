import contextlib
import pickle
import queue
import sys
import threading

import foxmq
from harness import BRIEF, PATIENCE, PERMISSIONS, Case, background, node, until


class Work(Case):
    def setUp(self):
        super().setUp()
        self.started = queue.Queue()
        self.proceed = threading.Event()
        self.addCleanup(self.proceed.set)

    def block(self, job):
        self.started.put(job)
        self.proceed.wait()

    def work(self, client, handler, **options):
        return client.work(self.name, handler, filter=self.a, **options)

    def add(self, *jobs):
        for job in jobs:
            self.other.publish(self.a, job)

    def expect_jobs(self, *wanted):
        jobs = [self.started.get(timeout=PATIENCE) for _ in wanted]
        self.assertCountEqual([job.text for job in jobs], wanted)
        return jobs

    def test_lost_permission_is_reported(self):
        worker = self.work(self.client, self.block)
        self.add("1")
        [job] = self.expect_jobs("1")
        messages = self.client.subscribe(self.b)

        rule = f'{{ filter = "{self.all}", allowed = [] }},'
        (node().config / "permissions.toml").write_text(PERMISSIONS.replace("topic = [", f"topic = [{rule}"))
        self.assertRaises(foxmq.Denied, worker.wait, PATIENCE)
        self.assertRaises(foxmq.Denied, messages.next, PATIENCE)
        self.assertTrue(job.returned.is_set())

        def joins():
            with contextlib.suppress(foxmq.Denied):
                return self.work(self.client, self.started.put)

        (node().config / "permissions.toml").write_text(PERMISSIONS)
        until(joins)
        self.assertEqual(self.expect_jobs("1")[0].attempt, 1)

    def test_worker_waits_for_its_removed_queue(self):
        rules = node().config / "permissions.toml"
        self.addCleanup(rules.write_text, PERMISSIONS)
        join_only = f'{{ filter = "$queue/{self.name}", allowed = ["subscribe"] }}, {{ filter = "{self.a}", allowed = ["publish"] }},'
        rules.write_text(PERMISSIONS.replace("topic = [", f"topic = [{join_only}"))
        with self.assertRaises(foxmq.Denied):
            until(lambda: self.other.get(self.a))

        self.assertRaises(foxmq.Refused, self.client.work, self.name, self.started.put)
        node().administer("queue", "set", self.name, self.a)
        for filter in (None, self.a):
            with self.client.work(self.name, self.started.put, filter=filter), self.assertLogs("foxmq") as logs:
                node().administer("queue", "remove", self.name)
                self.proxy.reset()
                until(lambda: "waits for its queue" in str(logs.output))

                node().administer("queue", "set", self.name, self.a)
                self.add("later")
                self.expect_jobs("later")

    def test_busy_worker_hoards_nothing(self):
        self.work(self.client, self.block, concurrency=2)
        self.add("1", "2", "3", "4")
        self.expect_jobs("1", "2")
        self.work(self.other, self.started.put)
        self.expect_jobs("3", "4")

    def test_failed_job_becomes_a_dead_letter(self):
        def square(job):
            attempts.append((job.text, job.attempt))
            self.client.publish(self.b, str(int(job.text) ** 2), retain=True)

        attempts = []
        self.work(self.client, square, settings={"max-attempts": 2})
        self.other.work(f"{self.name}.dead", self.started.put)
        self.add("seven", "7")
        [dead] = self.expect_jobs("seven")
        until(lambda: self.value(self.b) == "49")
        self.assertEqual(dead.properties["foxmq-dead-reason"], "rejected")
        self.assertCountEqual(attempts, [("seven", 1), ("seven", 2), ("7", 1)])

    def test_running_job_is_not_run_again(self):
        self.work(self.client, self.block, concurrency=2)
        self.add("1")
        [job] = self.expect_jobs("1")
        self.assertEqual(pickle.loads(pickle.dumps(job)), job)
        self.assertFalse(job.returned.is_set())
        self.proxy.cut()
        self.add("2")
        self.expect_jobs("2")
        self.assertFalse(job.returned.wait(BRIEF))

    def test_handler_learns_that_another_worker_has_its_job(self):
        self.work(self.client, self.block)
        self.add("1")
        [job] = self.expect_jobs("1")
        self.work(self.other, self.started.put)
        with self.proxy.outage(self.client):
            self.proxy.reset()
            self.expect_jobs("1")
        self.assertTrue(job.returned.wait(PATIENCE))

    def test_finished_job_is_not_run_again(self):
        self.work(self.client, self.block)
        self.add("1", "2")
        self.expect_jobs("1")
        with self.proxy.outage(self.client):
            self.proceed.set()
        self.expect_jobs("2")

    def test_stop_finishes_the_job_and_returns_the_rest(self):
        def stop_and_block(job):
            worker.stop()
            self.block(job)

        worker = self.work(self.client, stop_and_block)
        self.add("1", "2")
        self.expect_jobs("1")
        stopped = background(worker.stop)
        self.work(self.other, self.started.put)
        [second] = self.expect_jobs("2")
        self.assertEqual((second.attempt, stopped.done()), (1, False))

        self.proceed.set()
        stopped.result(PATIENCE)
        self.add("3")
        self.expect_jobs("3")

    def test_close_returns_a_job_that_takes_too_long(self):
        self.work(self.client, self.block)
        self.add("1")
        [job] = self.expect_jobs("1")
        self.client.close(timeout=BRIEF)
        self.assertTrue(job.returned.wait(PATIENCE))
        self.work(self.other, self.started.put)
        self.expect_jobs("1")

    def test_handler_closes_the_client(self):
        worker = self.work(self.client, lambda _: self.client.close())
        self.add("1")
        worker.wait(PATIENCE)
        self.work(self.other, self.started.put)
        self.add("2")
        self.expect_jobs("2")

    def test_exit_stops_the_worker(self):
        worker = self.work(self.client, sys.exit)
        self.add("1")
        worker.wait(PATIENCE)
        self.work(self.other, self.started.put)
        self.expect_jobs("1")

    def test_errors_name_the_connection_of_the_worker(self):
        password = node().password
        client = self.connect(self.proxy.address, client_id=self.name, password=lambda: password)
        self.work(client, print, client_id="second")
        self.assertIsNotNone(client.get("$foxmq/presence/second"))

        password = "wrong"
        self.assertRaisesRegex(foxmq.Denied, f"{self.name}/work-1", self.work, client, print)
        self.proxy.refusing = True
        self.assertRaisesRegex(foxmq.Timeout, "work-2, but no node is available", self.work, client, print, timeout=BRIEF)

    def test_async_handler_is_refused(self):
        async def never_runs(job):
            pass

        self.assertRaisesRegex(TypeError, "async", self.work, self.client, never_runs)

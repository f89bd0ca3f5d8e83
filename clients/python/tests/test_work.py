import contextlib
import dataclasses
import json
import pickle
import queue
import sys
import threading
from unittest import mock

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

    def begin_stop(self, handler, *jobs):
        """Return a worker that has the jobs, and whose request to get no more has been ordered."""
        asked = threading.Event()
        rewrite = self.proxy.rewrite

        def notice_unsuback(data):
            if data.startswith(b"\xb0"):  # the answer to its probe, or to leaving the queue
                asked.set()
            return rewrite(data)

        self.proxy.rewrite = notice_unsuback
        worker = self.work(self.client, handler, concurrency=len(jobs) + 1)
        self.add(*jobs)
        running = self.expect_jobs(*jobs)
        asked.clear()
        stopped = background(worker.stop)
        self.assertTrue(asked.wait(PATIENCE))
        return stopped, running

    def expect_empty_queue(self):
        def is_empty():
            queues = json.loads(node().administer("queue", "list", "--json"))["queues"]
            [found] = [each for each in queues if each["name"] == self.name]
            return found["waiting"] + found["in_flight"] == 0

        until(is_empty)
        self.assertTrue(self.started.empty())

    def test_stopping_worker_keeps_its_job_and_takes_no_other(self):
        stopped, [job] = self.begin_stop(self.block, "1")
        with self.proxy.outage(self.client):
            self.add("2")
        until(lambda: self.client.server)
        self.work(self.other, self.started.put)
        self.expect_jobs("2")

        self.assertFalse(job.returned.is_set())
        self.proceed.set()
        stopped.result(PATIENCE)
        self.expect_empty_queue()

    def test_stopping_worker_reports_the_jobs_that_end_without_a_connection(self):
        def fail_one(job):
            self.block(job)
            assert job.text == "good"

        stopped, _ = self.begin_stop(fail_one, "good", "bad")
        with self.proxy.outage(self.client), self.assertLogs("foxmq", "ERROR") as logs:
            self.proceed.set()
            until(lambda: logs.output)
        stopped.result(PATIENCE)

        self.work(self.other, self.started.put)
        self.assertEqual(self.expect_jobs("bad")[0].attempt, 2)
        self.expect_empty_queue()

    def test_stopping_worker_warns_when_it_gives_up(self):
        stopped, _ = self.begin_stop(self.block, "1")
        with self.proxy.outage(self.client), mock.patch("foxmq._worker.KEPT_SECONDS", 0), self.assertLogs("foxmq", "WARNING") as logs:
            self.proceed.set()
            stopped.result(PATIENCE)
        self.assertIn("may run again", str(logs.output))

    def test_worker_that_is_stopped_in_an_outage_waits_for_no_node(self):
        worker = self.work(self.client, self.block)
        self.add("1")
        self.expect_jobs("1")

        with self.proxy.outage(self.client), mock.patch("foxmq._worker.KEPT_SECONDS", 10 * PATIENCE):
            until(lambda: not worker._async._jobs._link.connection)
            with self.assertLogs("foxmq", "WARNING") as logs:
                stopped = background(worker.stop)
                self.proceed.set()
                stopped.result(PATIENCE)
        self.assertIn("may run again", str(logs.output))

    def test_worker_that_is_stopped_in_a_move_reports_its_job(self):
        client = self.connect([self.proxy.address, node().mqtt])
        worker = self.work(client, self.block)
        jobs = worker._async._jobs
        self.add("1")
        self.expect_jobs("1")

        # The password function holds the move up until the job has ended.
        def password():
            until(lambda: jobs._stopping and not jobs._running)
            return node().password

        jobs._link.options = dataclasses.replace(jobs._link.options, password=password)
        self.proxy.cut()
        until(lambda: not jobs._link.connection)
        stopped = background(worker.stop)
        self.proceed.set()
        stopped.result(PATIENCE)
        self.expect_empty_queue()

    def test_stopping_worker_leaves_the_queue_of_an_older_node(self):
        self.proxy.rewrite = lambda data: data.replace(b"only", b"ONLY")  # refused, as release 0.5.0 refuses "only"
        stopped, _ = self.begin_stop(self.block, "1")
        self.work(self.other, self.started.put)
        self.add("2", "3")
        self.expect_jobs("2", "3")
        self.proceed.set()
        stopped.result(PATIENCE)
        self.expect_empty_queue()

    def test_new_queue_admits_the_concurrency(self):
        jobs = [str(i) for i in range(40)]
        self.work(self.client, self.block, concurrency=len(jobs))
        self.add(*jobs)
        self.expect_jobs(*jobs)

    def test_ignored_settings_are_logged(self):
        with self.assertLogs("foxmq", "WARNING") as logs:
            self.work(self.client, print, concurrency=2, settings={"prefetch": 2, "max-attempts": 3})
            self.work(self.client, print, concurrency=2)
            self.work(self.client, print, settings={"backoff": 60, "max-attempts": 3})
            self.client.work(self.name, print, concurrency=3)

        self.assertRegex(logs.output[0], "keeps its settings: backoff is off, not 60; change")
        self.assertRegex(logs.output[-1], "prefetch of 2, below the concurrency of 3")

    def test_dropped_jobs_are_logged_at_a_limited_rate(self):
        self.work(self.client, print, settings={"max-messages": 1}).stop()
        with self.assertLogs("foxmq", "WARNING") as logs:
            self.add(*map(str, range(20)))
        self.assertRegex(logs.output[0], f"dropped the job '{self.a}' .*; 1 so far")
        self.assertLess(len(logs.output), 10)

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

"""foxmq.aio. The other tests run the same calls through the blocking interface, so these are about what differs."""

import asyncio
import contextlib
import contextvars
import inspect
import pickle
import threading
import unittest
from unittest import mock

import foxmq
from foxmq import aio
from foxmq._paho import Paho
from harness import BRIEF, PATIENCE, Case, node, until


async def eventually(condition):
    await asyncio.to_thread(until, condition)


async def cancel(task):
    task.cancel()
    await asyncio.wait([task])
    assert task.cancelled(), "the cancellation was swallowed"


class Signatures(unittest.TestCase):
    def test_both_interfaces_have_the_same_calls(self):
        def describe(member):
            if isinstance(member, property):
                return "a property"
            return [(each.name, each.kind, each.default) for each in inspect.signature(member).parameters.values()]

        def members(kind):
            return {name: describe(member) for name, member in inspect.getmembers(kind) if not name.startswith("_")}

        self.assertEqual(describe(aio.connect), describe(foxmq.connect))
        for name in ("Bid", "Claim", "Client", "Owned", "Pending", "Subscription", "Watch", "Worker"):
            self.assertEqual(members(getattr(aio, name)), members(getattr(foxmq, name)), name)

    def test_with_calls_the_method_of_a_subclass(self):
        ends = {"Client": "close", "Claim": "release", "Owned": "release", "Subscription": "close", "Watch": "close", "Worker": "stop"}
        for name, method in ends.items():
            end = mock.Mock()
            stand_in = type(name, (getattr(foxmq, name),), {"__init__": lambda _: None, method: end})
            with stand_in():
                pass
            end.assert_called_once()

    def test_an_exception_calls_the_close_of_a_subclass(self):
        close = mock.Mock(side_effect=foxmq.Refused("a write has failed"))
        with self.assertRaises(KeyError), type("Client", (foxmq.Client,), {"close": close})(mock.Mock()):
            raise KeyError
        close.assert_called_once()


class AsyncCase(Case):
    """Runs each test that is a coroutine function on a new event loop. It gets a client behind the proxy."""

    def __init_subclass__(cls):
        def wrap(test):
            async def run(self):
                async with self.open(self.proxy.address) as fox:
                    await asyncio.wait_for(test(self, fox), 3 * PATIENCE)

            return lambda self: asyncio.run(run(self))

        for name, test in list(vars(cls).items()):
            if name.startswith("test_") and inspect.iscoroutinefunction(test):
                setattr(cls, name, wrap(test))

    def open(self, servers=None, **options):
        defaults = {"username": "agent", "password": node().password, "timeout": PATIENCE, "keep_alive": PATIENCE}
        return aio.connect(servers or node().mqtt, **{**defaults, **options})

    async def cancel_with_result(self, fox, call, finished=lambda: True):
        """Cancel a call whose result is on its way. The event loop is blocked meanwhile, so the task cannot take it."""
        is_waiting = threading.Event()
        fox._loop.post(is_waiting.wait)  # or the result might come before the task is suspended
        task = asyncio.create_task(call)
        await asyncio.sleep(0)
        is_waiting.set()

        until(lambda: finished() and all(each.get_coro().__name__ != "_limit" for each in fox._loop._tasks.copy()))
        await cancel(task)


class Calls(AsyncCase):
    async def test_state(self, fox):
        async def double(old):
            return {self.b: old[self.a] * 2 + (await fox.get(self.a)).payload}

        async with fox.watch(self.all) as watch, fox.subscribe(self.b) as subscription:
            self.assertTrue(await fox.first(self.a, "x"))
            self.assertEqual(await fox.transact([self.a], double), {self.b: b"xxx"})
            async with fox.own(self.c, "1") as owned:
                await owned.set("2")
            self.assertEqual(list(await fox.list(self.all)), [self.a, self.b])
            self.assertEqual([(await watch.next()).text for _ in range(5)], ["x", "xxx", "1", "2", ""])

            async for message in subscription:
                self.assertEqual(message.text, "xxx")
                await subscription.close()
            with self.assertRaises(foxmq.Timeout):
                await watch.next(BRIEF)

    async def test_a_claim_waits_in_line_and_tells_its_end(self, fox):
        first = self.other.claim(self.a)

        async def make_room():
            await asyncio.to_thread(first.release)

        async with await fox.claim(self.a, on_waiting=make_room) as claim:
            await claim.publish(self.b, "mine", retain=True)
            self.assertFalse(await claim.lost.wait(BRIEF))
            lost = asyncio.create_task(claim.lost.wait())
        self.assertTrue(await lost)

    async def test_a_claim_is_resumed_while_the_event_loop_is_blocked(self, _):
        async with self.open(self.proxy.address, password=lambda: node().password) as fox, fox.claim(self.a) as claim:
            token = claim.token
            self.proxy.cut()
            until(lambda: claim.token > token)
            self.assertTrue(claim.held)

    async def test_waiting_calls_need_no_threads(self, fox):
        self.other.claim(self.a)
        waiting = []
        before = set(threading.enumerate())
        tasks = [asyncio.create_task(fox.claim(self.a, on_waiting=lambda: waiting.append(1))) for _ in range(50)]
        while len(waiting) < len(tasks):
            await fox.get(self.b)
        self.assertLess(len(set(threading.enumerate()) - before), 5)

        await fox.close()
        for outcome in await asyncio.gather(*tasks, return_exceptions=True):
            self.assertIsInstance(outcome, foxmq.Closed)

    async def test_a_password_may_come_from_a_coroutine(self, _):
        async def password():
            self.assertIs(asyncio.get_running_loop(), events)
            return node().password

        async def broken():
            raise OSError("no vault")

        events = asyncio.get_running_loop()
        for function in (password, lambda: password()):
            fox = await self.open(password=function)
            await fox.close()
        with self.assertRaisesRegex(foxmq.Denied, "no vault"):
            await self.open(password=broken)

    async def test_a_backlog_does_not_starve_other_tasks(self, fox):
        await fox.publish(self.a, "1", retain=True)
        async with fox.watch(self.a) as watch:
            other = asyncio.create_task(asyncio.Event().wait())
            other.cancel()
            await watch.next()
            self.assertTrue(other.done())

    async def test_bad_functions(self, fox):
        async def generator(job):
            yield

        for handler in (generator, "text"):
            with self.assertRaisesRegex(TypeError, "the handler must be a function or a coroutine function"):
                await fox.work(self.name, handler)


class Workers(AsyncCase):
    def work(self, fox, handler, **options):
        return fox.work(self.name, handler, filter=self.all, settings={"backoff": 1}, **options)

    async def test_handlers_are_tasks_with_the_context_of_work(self, fox):
        variable = contextvars.ContextVar("variable")
        variable.set("inherited")
        seen = []
        both = asyncio.Event()

        async def handle(job):
            seen.append((variable.get(), await job.returned.wait(0), pickle.loads(pickle.dumps(job)).text))
            if len(seen) == 2:
                both.set()
            await both.wait()

        async with self.work(fox, handle, concurrency=2):
            await asyncio.gather(fox.publish(self.a, "1"), fox.publish(self.a, "2"))
            await both.wait()
        self.assertEqual(sorted(seen), [("inherited", False, "1"), ("inherited", False, "2")])

    async def test_a_handler_that_is_cancelled_from_within_fails_only_its_job(self, fox):
        async def handle(job):
            if job.attempt == 1:
                raise asyncio.CancelledError
            await asyncio.wait_for(worker.stop(), PATIENCE)

        worker = await self.work(fox, handle)
        with self.assertLogs("foxmq", "ERROR"):
            await fox.publish(self.a, "1")
            await worker.wait()

    async def test_a_handler_may_close_its_client(self, fox):
        worker = await self.work(fox, lambda job: fox.close())
        self.other.publish(self.a, "1")
        await worker.wait()
        await eventually(lambda: fox.server is None)

    async def test_unfinished_handlers_are_cancelled_and_their_jobs_return(self, fox):
        async def hang(job):
            await events.put(job.text)
            try:
                await asyncio.Event().wait()
            finally:
                await events.put(job.returned.is_set())

        async def cancel_stop(worker):
            stopping = asyncio.create_task(worker.stop())
            await asyncio.sleep(0)
            await cancel(stopping)

        events = asyncio.Queue()
        await (await self.work(fox, hang)).stop()
        await fox.publish(self.a, "job")
        for end in (lambda worker: worker.stop(timeout=0), cancel_stop, lambda _: fox.close(timeout=0)):
            worker = await self.work(fox, hang)
            self.assertEqual(await events.get(), "job")
            await end(worker)
            self.assertIs(await events.get(), True)

    def test_a_worker_that_outlives_its_event_loop_fails_no_job(self):
        async def forget():
            fox = await self.open()
            self.addCleanup(lambda: asyncio.run(fox.close()))
            return await self.work(fox, print)

        worker = asyncio.run(forget())
        with self.assertLogs("foxmq", "ERROR"):
            self.other.publish(self.a, "job")
            asyncio.run(worker.wait(PATIENCE))

        attempts = []
        with self.other.work(self.name, lambda job: attempts.append(job.attempt)):
            until(lambda: attempts)
        self.assertEqual(attempts, [1])


class Cancelling(AsyncCase):
    async def test_a_claim_that_comes_too_late_is_released(self, fox):
        await self.cancel_with_result(fox, fox.claim(self.a), lambda: self.value(f"$foxmq/holder/{self.a}"))
        await fox.claim(self.a, timeout=0)

    async def test_a_value_that_comes_too_late_is_deleted(self, fox):
        await self.cancel_with_result(fox, fox.own(self.a, "1"), lambda: self.value(self.a))
        until(lambda: not self.value(self.a))

    async def test_a_cancelled_own_leaves_the_value_to_the_earlier_handle(self, fox):
        async with fox.own(self.a, "1") as owned:
            await self.cancel_with_result(fox, fox.own(self.a, "2"), lambda: self.value(self.a) == "2")
            await owned.set("3")
        self.assertIsNone(self.value(self.a))

    async def test_a_worker_that_comes_too_late_runs_no_job(self, fox):
        jobs = []
        await (await fox.work(self.name, jobs.append, filter=self.all)).stop()
        await fox.publish(self.a, "job")
        await self.cancel_with_result(fox, fox.work(self.name, jobs.append), lambda: any(each._waiting for each in fox._workers))

        attempts = []
        with self.other.work(self.name, lambda job: attempts.append(job.attempt)):
            await eventually(lambda: attempts)
        self.assertEqual((jobs, attempts), ([], [1]))

    async def test_a_cancelled_subscribe_keeps_direct_messages(self, fox):
        self.other.publish(f"$to/{fox.client_id}/hello", "early")
        until(lambda: fox._routes._early)
        await self.cancel_with_result(fox, fox.subscribe("$to/#"), lambda: not fox._routes._early)
        async with fox.subscribe("$to/#") as direct:
            self.assertEqual((await direct.next(0)).text, "early")

    async def test_a_cancelled_block_keeps_the_messages_that_nobody_else_has(self, fox):
        async def listen():
            async with fox.subscribe("$to/#") as messages:
                await fox.publish(f"$to/{fox.client_id}/hello", "unread")
                await eventually(lambda: messages._inbox._queue)
                raise asyncio.CancelledError

        await asyncio.wait([asyncio.create_task(listen())])
        async with fox.subscribe("$to/#") as messages:
            self.assertEqual((await messages.next(0)).text, "unread")

    async def test_an_exit_stack_closes_what_a_cancelled_gather_drops(self, fox):
        async def claim_both():
            async with contextlib.AsyncExitStack() as stack:
                await asyncio.gather(*(stack.enter_async_context(fox.claim(name)) for name in (self.a, self.b)), return_exceptions=True)

        with self.other.claim(self.b):
            task = asyncio.create_task(claim_both())
            await eventually(lambda: self.value(f"$foxmq/holder/{self.a}"))
            await cancel(task)
        for name in (self.a, self.b):
            await fox.claim(name, timeout=PATIENCE)

    async def test_a_message_that_comes_too_late_goes_to_the_next_reader(self, fox):
        async with fox.subscribe(self.a) as subscription:
            first, second = (asyncio.create_task(subscription.next()) for _ in range(2))
            await eventually(lambda: subscription._inbox._news)
            self.other.publish(self.a, "1")
            until(lambda: subscription._inbox._queue)
            await cancel(first)
            self.assertEqual((await second).text, "1")

    async def test_a_gap_is_reported_again_if_on_gap_is_cancelled(self, fox):
        async def on_gap():
            calls.append(1)
            if len(calls) == 1:
                asyncio.current_task().cancel()
                await asyncio.sleep(0)

        calls = []
        async with fox.subscribe(self.a, on_gap=on_gap, session=False) as subscription:
            self.proxy.cut()
            await asyncio.wait([asyncio.create_task(subscription.next())])
            await fox.publish(self.a, "1")
            self.assertEqual(((await subscription.next()).text, len(calls)), ("1", 2))

    async def test_a_failed_release_does_not_replace_the_cancellation(self, fox):
        async def lead():
            async with fox.claim(self.a):
                self.proxy.mute()
                fox._loop._timeout = 0
                asyncio.current_task().cancel()
                await asyncio.sleep(0)

        task = asyncio.create_task(lead())
        await asyncio.wait([task])
        self.assertTrue(task.cancelled())

    async def test_a_cancelled_connect_ends_its_thread_and_its_password_function(self, _):
        async def password():
            await tasks.put(asyncio.current_task())
            await asyncio.Event().wait()

        tasks = asyncio.Queue()
        before = set(threading.enumerate())
        connecting = asyncio.create_task(self.open(password=password))
        asking = await tasks.get()
        [thread] = [each for each in set(threading.enumerate()) - before if each.name == "foxmq"]

        connecting.cancel()
        await asyncio.sleep(0)
        await cancel(connecting)  # while it cleans up
        await asyncio.wait([asking])
        await eventually(lambda: not thread.is_alive())

    async def test_a_cancelled_connect_closes_a_socket_that_opens_later(self, _):
        def slow(*args):
            made.append(Paho(*args))
            go_on.wait(PATIENCE)
            return made[-1]

        made = []
        go_on = threading.Event()
        with mock.patch("foxmq._link.Paho", slow):
            connecting = asyncio.create_task(self.open())
            await eventually(lambda: made)
            await cancel(connecting)
        go_on.set()
        await eventually(lambda: made[0].socket.fileno() < 0)

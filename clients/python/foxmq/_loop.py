"""The background thread of a client.

All state of the package belongs to this thread's event loop, unless a comment says otherwise. The loop never runs the
program's code, so a handler that blocks delays nothing else. Public methods enter the loop through Loop.call.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import copy
import math
import os
import threading
import time
from typing import Any, Awaitable, Callable, Coroutine, TypeVar

from . import _check as check
from ._errors import Closed, Error, Timeout

T = TypeVar("T")


def now() -> float:
    """Return the time of a steady clock. On Linux it includes suspensions, as the cluster's leases do."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) if hasattr(time, "CLOCK_BOOTTIME") else time.monotonic()


def for_threading(timeout: float | None) -> float | None:
    """Convert a time-out for the module threading, which does not take infinity."""
    return None if timeout is None or check.seconds(timeout, "timeout") >= threading.TIMEOUT_MAX else timeout


def settle(future: asyncio.Future[T], outcome: T | Exception) -> None:
    """Complete a future, unless that has happened already."""
    if future.done():
        return
    if isinstance(outcome, Exception):
        future.set_exception(outcome)
        future.exception()  # or asyncio would log it if the waiter has left
    else:
        future.set_result(outcome)


def in_thread(function: Callable[[], T], name: str) -> asyncio.Future[T]:
    """Run a function that blocks. Unlike an executor's thread, its thread does not keep the process from exiting."""
    loop = asyncio.get_running_loop()
    future: asyncio.Future[T] = loop.create_future()

    def run() -> None:
        outcome: T | Exception
        try:
            outcome = function()
        except (StopIteration, SystemExit) as error:  # a future cannot carry these
            outcome = RuntimeError(repr(error))
        except Exception as error:
            outcome = error
        with contextlib.suppress(RuntimeError):  # the client is closed
            loop.call_soon_threadsafe(settle, future, outcome)

    threading.Thread(target=run, name=name, daemon=True).start()
    return future


class Loop:
    def __init__(self, timeout: float) -> None:
        self.ended: Error | None = None  # any thread may read it
        self.explain: Callable[[], Error] = lambda: Error("not connected")  # says why a call may be waiting
        self._timeout = check.seconds(timeout, "timeout")
        self._process = os.getpid()
        self._entry = threading.RLock()  # lets no call in once the loop is ending
        self._tasks: set[asyncio.Task[Any]] = set()
        self._events = asyncio.SelectorEventLoop()
        self._thread = threading.Thread(target=self._run, name="foxmq", daemon=True)
        self._thread.start()

    def seconds(self, timeout: float | None) -> float:
        """Return a call's time-out, or else the client's."""
        return self._timeout if timeout is None else check.seconds(timeout, "timeout")

    def call(self, action: str, timeout: float | None, work: Callable[[], Awaitable[T]]) -> T:
        """From another thread, run work and wait for its result. A time-out, Ctrl-C and the client's end cancel it."""
        future = self.submit(action, timeout, work)
        try:
            return future.result()
        finally:
            with contextlib.suppress(RuntimeError):  # the client is closed
                future.cancel()

    def submit(self, action: str, timeout: float | None, work: Callable[[], Awaitable[T]]) -> concurrent.futures.Future[T]:
        """Like call, without waiting."""
        if os.getpid() != self._process:
            raise Closed(f"cannot {action}: a client does not survive a fork; connect in the new process")
        with self._entry:
            if self.ended:
                raise copy.copy(self.ended)
            return asyncio.run_coroutine_threadsafe(self._limit(action, self.seconds(timeout), work), self._events)

    def clean_up(self, action: str, timeout: float | None, work: Callable[[], Awaitable[None]]) -> None:
        """Like call, for work that the end of the client makes needless."""
        try:
            self.call(action, timeout, work)
        except Error:
            if not self.ended:
                raise

    def spawn(self, work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
        """Start work that ends with the client."""
        task = self._events.create_task(work)
        self._track(task)
        if self.ended:
            task.cancel()
        return task

    def end(self, error: Error) -> None:
        """Fail all calls, and end the thread when the tasks have cleaned up. Any thread may call this."""
        with self._entry:
            if not self.ended:
                self.ended = error
                self._events.call_soon_threadsafe(self._events.stop)

    def join(self, timeout: float) -> None:
        self._thread.join(timeout)

    def _track(self, task: asyncio.Task[Any]) -> None:
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def _limit(self, action: str, timeout: float, work: Callable[[], Awaitable[T]]) -> T:
        if self.ended:
            raise copy.copy(self.ended)

        task = asyncio.current_task()
        assert task
        self._track(task)
        task.add_done_callback(lambda done: done.cancelled() or done.exception())  # or asyncio would log it after Ctrl-C

        timer = self._events.call_later(timeout, task.cancel) if timeout < math.inf else None
        try:
            return await work()
        except asyncio.CancelledError:
            state = self.explain()
            raise copy.copy(self.ended) or Timeout(f"cannot {action} within {timeout:.3g} s: {state.cause}", state.server) from None
        finally:
            if timer:
                timer.cancel()

    def _run(self) -> None:
        self._events.run_forever()

        for task in list(self._tasks):
            task.cancel()
        while tasks := asyncio.all_tasks(self._events):
            self._events.run_until_complete(asyncio.wait(tasks))
        self._events.run_until_complete(asyncio.sleep(0))  # delivers the results of calls that have just finished
        self._events.close()

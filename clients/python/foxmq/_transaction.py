"""transact: reads, computes, and writes on the condition that nothing has changed."""

from __future__ import annotations

import functools
import random
from typing import Awaitable, Callable, Iterable, Mapping, Optional, Union

from . import _check as check
from ._caller import Caller, Signal
from ._errors import Conflict, Timeout
from ._loop import Loop, now
from ._message import Payload
from ._outbox import Outbox
from ._read import State, read
from ._routes import Routes
from ._turns import Turn, Turns
from ._write import ATOMIC, AtomicWrite, Fence, Write

Values = dict[str, Optional[bytes]]  # by topic; None if nothing is retained
Writes = Mapping[str, Optional[Payload]]  # by topic; None deletes
Change = Callable[[Values], Optional[Writes]]
AsyncChange = Callable[[Values], Union[Writes, None, Awaitable[Optional[Writes]]]]

MAX_CONDITIONS = 16
MAX_PAUSE = 0.5


async def transact(
    loop: Loop, routes: Routes, outbox: Outbox, turns: Turns, fence: Fence | None, topics: Iterable[str], fn: AsyncChange, timeout: float,
) -> dict[str, bytes]:
    """Run on the program's side."""
    names = list(dict.fromkeys(check.state_filter(check.topic(topic)) for topic in topics))
    check.integer(len(names), "the number of topics", 0, MAX_CONDITIONS - 1 if fence else MAX_CONDITIONS)
    loop.caller.check_function(fn, "fn")
    action = f"change {', '.join(names):.100}"
    deadline = now() + timeout
    cause = "the function has taken too long"

    def time_left() -> float:
        left = deadline - now()
        if left <= 0:
            raise Timeout(f"cannot {action} within {timeout:.3g} s: {cause}")
        return left

    async def take_turn(topic: str) -> Turn:
        try:
            return await loop.call(action, time_left(), lambda: turns.take(topic, deadline), undo=Turn.end)
        except Timeout:
            raise Timeout(f"cannot {action} within {timeout:.3g} s: {cause}") from None

    pause = 0.0
    contested: str | None = None  # a topic that this call writes, and that has changed during its last attempt
    while True:
        turn = await take_turn(contested) if contested else None
        try:
            began = now()
            state = await loop.call(action, time_left(), lambda: read(routes, names))
            values = await call_change_in_turn(loop, turn, fn, {topic: state[topic].payload if topic in state else None for topic in names})
            if not values:
                return {}

            write = conditional_write(names, state, values, fence)
            try:
                await loop.call(action, time_left(), lambda: outbox.publish(write))
                return values
            except Conflict as conflict:
                cause = f"other clients keep writing first ({conflict})"
                changed = conflict._condition.partition(" ")[2]
                contested = changed if changed in values else None
        finally:
            if turn:
                loop.post(turn.end)

        pause = min(max(2 * pause, now() - began), MAX_PAUSE)
        await loop.caller.wait(Signal(), min(random.uniform(0, pause), time_left()))  # nobody sets it


async def call_change_in_turn(loop: Loop, turn: Turn | None, fn: AsyncChange, old: Values) -> dict[str, bytes]:
    if not turn:
        return await call_change(loop.caller, fn, old)

    values: dict[str, bytes] = {}
    loop.post(turn.change_begins)
    try:
        values = await call_change(loop.caller, fn, old)
        return values
    finally:
        loop.post(functools.partial(turn.change_ends, bool(values)))


async def call_change(caller: Caller, fn: AsyncChange, old: Values) -> dict[str, bytes]:
    argument = dict(old)
    writes = await caller.invoke(fn, argument)
    if writes is None and argument != old:
        raise TypeError("fn has changed its argument, which writes nothing; return the payloads to write")
    if writes is None:
        return {}
    if not isinstance(writes, Mapping):
        raise TypeError(f"fn must return a dict of topics and payloads, or None, not {type(writes).__name__}")
    return {check.topic(topic): b"" if payload is None else check.payload(payload) for topic, payload in writes.items()}


def conditional_write(topics: list[str], state: State, values: dict[str, bytes], fence: Fence | None) -> Write:
    conditions = [check.text(f"{state[topic].version if topic in state else 'absent'} {topic}", "a condition") for topic in topics]
    if len(values) > 1:
        return AtomicWrite(ATOMIC, conditions=conditions, fence=fence, values=values)

    # A single value need not fit the size limit of an atomic publish.
    [(topic, payload)] = values.items()
    return Write(topic, payload, retain=True, conditions=conditions, fence=fence)

"""Transactions that read and write one topic conflict with each other, so a client repeats them one at a time."""

from __future__ import annotations

import asyncio
import math
import weakref
from collections import OrderedDict

from ._loop import now, settle

# A function that runs for longer loses its turn, since it may be waiting for a call that is in line behind it.
LONGEST_CHANGE = 0.25


class Turn:
    """A call's place in the line of a topic."""

    def __init__(self, line: OrderedDict[Turn, None], deadline: float) -> None:
        self.begun: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._line = line
        self._deadline = deadline  # ends the turn even if Ctrl-C has kept the call from doing so
        self._timer: asyncio.TimerHandle | None = None

        line[self] = None
        self._begin_first()
        self._end_in(deadline - now())

    def change_begins(self) -> None:
        self._end_in(LONGEST_CHANGE)

    def change_ends(self, writes: bool) -> None:
        self._end_in(self._deadline - now())
        if writes:
            return

        # If one call has nothing to write, the others may have nothing either. So they go on together.
        for turn in self._line:
            settle(turn.begun, None)
        self._line.clear()

    def end(self) -> None:
        self._end_in(math.inf)
        self._line.pop(self, None)
        self._begin_first()

    def _begin_first(self) -> None:
        if self._line:
            settle(next(iter(self._line)).begun, None)

    def _end_in(self, seconds: float) -> None:
        if self._timer:
            self._timer.cancel()
        self._timer = asyncio.get_running_loop().call_later(seconds, self.end) if seconds < math.inf else None


class Turns:
    def __init__(self) -> None:
        self._lines: weakref.WeakValueDictionary[str, OrderedDict[Turn, None]] = weakref.WeakValueDictionary()  # by topic

    async def take(self, topic: str, deadline: float) -> Turn:
        """Wait for the topic's earlier turns. The caller must end the new one."""
        turn = Turn(self._lines.setdefault(topic, OrderedDict()), deadline)
        try:
            await turn.begun
        except asyncio.CancelledError:
            turn.end()
            raise
        return turn

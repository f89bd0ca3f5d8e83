"""Transactions that read and write one topic conflict with each other, so a client repeats them one at a time."""

from __future__ import annotations

import asyncio
import weakref

# A function that runs for longer loses its turn, since it may be waiting for a call that is in line behind it.
LONGEST_CHANGE = 0.25


class Turn:
    def __init__(self, line: asyncio.Lock) -> None:
        self._line: asyncio.Lock | None = line
        self._timer: asyncio.TimerHandle | None = None

    def change_begins(self) -> None:
        self._timer = asyncio.get_running_loop().call_later(LONGEST_CHANGE, self.end)

    def change_ends(self) -> None:
        if self._timer:
            self._timer.cancel()

    def end(self) -> None:
        if self._line:
            self._line.release()
            self._line = None


class Turns:
    def __init__(self) -> None:
        self._lines: weakref.WeakValueDictionary[str, asyncio.Lock] = weakref.WeakValueDictionary()  # by topic

    async def take(self, topic: str) -> Turn:
        """Wait for the topic's earlier turns. The caller must end the new one."""
        line = self._lines.setdefault(topic, asyncio.Lock())
        await line.acquire()
        return Turn(line)

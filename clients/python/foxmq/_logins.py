"""Keeps a client from getting its host banned, by repeating a login that a server has begun to refuse.

A password that is refused twice in a row is stale, and a new one ends the pause. A function that makes a new one each time
has no stale password, so its refusals keep their pauses.
"""

from __future__ import annotations

import asyncio
import contextlib
import math
from dataclasses import dataclass
from typing import Awaitable, Callable, Hashable, Iterator

from ._errors import Denied, WrongNode
from ._loop import now
from ._packets import BAD_LOGIN, NOT_AUTHORIZED

# Seconds after a refusal. They double, so a server sees at most 6 refusals in the first minute, and then 2 a minute.
FIRST_PAUSE = 1
MAX_PAUSE = 30

PATIENCE = 2  # seconds for which a link waits for the login of another


@dataclass
class Pause:
    length: float
    end: float
    password: bytes | None  # that of the refusal
    ask_at: float = math.inf  # when to look for a new password


class Logins:
    """One link tries a server, while the others wait for its answer. All pause after a refusal."""

    def __init__(self) -> None:
        self._attempts: dict[Hashable, asyncio.Future[None]] = {}  # by server
        self._pauses: dict[Hashable, Pause] = {}

    async def may_try(self, server: Hashable) -> bool:
        """If this returns True, the attempt must follow without an await."""
        if other := self._attempts.get(server):
            await asyncio.wait([other], timeout=PATIENCE)

        pause = self._pauses.get(server)
        return not pause or now() >= pause.end and server not in self._attempts

    async def look_for_new_password(self, server: Hashable, ask: Callable[[], Awaitable[bytes | None]]) -> None:
        """End the pause if a stale password has been replaced."""
        pause = self._pauses.get(server)
        if not pause or not pause.ask_at <= now() < pause.end:
            return

        pause.ask_at = now() + FIRST_PAUSE
        with contextlib.suppress(Denied):  # the next attempt reports a function that fails
            if await ask() != pause.password:
                pause.end = now()

    @contextlib.contextmanager
    def attempt(self, server: Hashable, sent_password: Callable[[], bytes | None] = lambda: None) -> Iterator[None]:
        """Note the outcome of the login in the block."""
        ended: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._attempts.setdefault(server, ended)
        try:
            yield
            self._pauses.clear()
        except Denied as error:
            if error.code in (BAD_LOGIN, NOT_AUTHORIZED) and not isinstance(error, WrongNode):
                self._pause(server, sent_password())
            raise
        finally:
            ended.set_result(None)
            if self._attempts.get(server) is ended:
                del self._attempts[server]

    def _pause(self, server: Hashable, password: bytes | None) -> None:
        last = self._pauses.get(server)
        if last and now() < last.end:
            return  # the server was slow, so several links have tried it together

        length = min(2 * last.length, MAX_PAUSE) if last else FIRST_PAUSE
        pause = self._pauses[server] = Pause(length, now() + length, password)
        if last and last.password == password:
            pause.ask_at = now() + FIRST_PAUSE

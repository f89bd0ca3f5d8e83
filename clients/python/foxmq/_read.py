"""Reads the retained state."""

from __future__ import annotations

import asyncio
from typing import Callable, Iterable

from ._errors import Error
from ._loop import settle
from ._message import Message, Position
from ._routes import Listener, Routes

State = dict[str, Message]


def apply(state: State, message: Message) -> None:
    if message.deleted:
        state.pop(message.topic, None)
    elif message.retain:
        state[message.topic] = message


def state_after(messages: list[Message]) -> State:
    state: State = {}
    for message in messages:
        apply(state, message)
    return state


class Reader(Listener):
    qos = 0  # a node drops nothing while a snapshot is under way

    def __init__(self, result: asyncio.Future[State], on_complete: Callable[[], None]) -> None:
        self.state: State = {}
        self.complete = False
        self._result = result
        self._on_complete = on_complete

    def begin(self, messages: list[Message], position: Position) -> None:
        self.state = state_after(messages)
        self.complete = True
        self._on_complete()

    def deliver(self, message: Message) -> None:
        apply(self.state, message)

    def interrupt(self) -> None:
        self.complete = False

    def end(self, error: Error) -> None:
        settle(self._result, error)


async def read(routes: Routes, filters: Iterable[str]) -> State:
    """Return the values of all filters at one position, sorted by topic. Each is followed until the last is complete."""
    result: asyncio.Future[State] = asyncio.get_running_loop().create_future()

    def finish_if_complete() -> None:
        if all(reader.complete for reader in readers.values()):
            settle(result, {topic: reader.state[topic] for reader in readers.values() for topic in sorted(reader.state)})

    readers = {filter: Reader(result, finish_if_complete) for filter in filters}
    try:
        for filter, reader in readers.items():
            routes.add(filter, reader)
        return await result if readers else {}
    finally:
        for filter, reader in readers.items():
            routes.remove(filter, reader)

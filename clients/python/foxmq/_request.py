"""Request and reply, with the response topic and the correlation data of MQTT 5."""

from __future__ import annotations

import asyncio
import math
import re
import secrets
from dataclasses import dataclass, field

from ._caller import Tasks
from ._errors import Denied, Error, NoReply, UnknownOutcome
from ._loop import Loop, settle
from ._message import Message
from ._outbox import Entry, Outbox
from ._session import Session
from ._write import Write

MAX_RESPONSE_TOPICS = 64

# A message on these topics bids, sets a timer, reports a bridge's state, or decides who gets a durable subscription of a Go client.
NOT_FOR_REPLIES = re.compile(r"\$foxmq/(?!client/)|\$SYS/|\$delayed/|\$election/|foxmq/[^/]*/durable/")


def response_topic_of(request: Message) -> str:
    if not isinstance(request, Message):
        raise TypeError(f"reply needs the message or job that it answers, not {type(request).__name__}")
    if not request.response_topic:
        raise ValueError("the message asks for no reply; check its response_topic first")
    if NOT_FOR_REPLIES.match(request.response_topic):  # the requester would use this program's rights
        raise ValueError(f"{request.response_topic!r:.100} is not a topic for replies")
    return request.response_topic


@dataclass
class Mailbox:
    """The subscription to a response topic."""

    subscribed: asyncio.Future[None]
    waiting: dict[bytes | None, asyncio.Future[Message]] = field(default_factory=dict)  # by correlation data


class Requests:
    """Passes each reply to the request that waits for it. A response topic stays subscribed from its first request on."""

    def __init__(self, loop: Loop, session: Session, outbox: Outbox, username: str | None) -> None:
        self._loop = loop
        self._session = session
        self._outbox = outbox
        self._mailboxes: dict[str, Mailbox] = {}

        # The same rules permit the requests of the Go client.
        self._prefix = f"foxmq/{username or ''}/client/"
        self._default_topic = f"{self._prefix}python/{secrets.token_hex(16)}/reply"

    def choose_topic(self, given: str | None) -> str:
        """Return the response topic of a request."""
        if given is not None:
            return given
        if "+" in self._prefix or "#" in self._prefix:
            raise ValueError("the user name has + or #, so it cannot be part of the response topic; pass response_topic")
        return self._default_topic

    async def ask(self, write: Write, topic: str, key: bytes) -> Message:
        """Publish a request that has this response topic and correlation data, and return the first reply."""
        mailbox = self._mailboxes.get(topic) or self._open(topic)
        await asyncio.shield(mailbox.subscribed)

        def published(_: Entry, outcome: str | Error) -> None:
            if isinstance(outcome, Error):
                settle(reply, outcome)

        reply: asyncio.Future[Message] = asyncio.get_running_loop().create_future()
        mailbox.waiting[key] = reply
        entry = Entry(write, published, ordered=isinstance(self._loop.caller, Tasks))  # as in publish
        self._outbox.add([entry])
        try:
            return await reply
        except asyncio.CancelledError:
            if entry.first_sent is None:
                raise
            raise self._no_reply(entry) from None
        finally:
            del mailbox.waiting[key]
            self._outbox.give_up(entry, Error("the request has ended"))

    def _no_reply(self, entry: Entry) -> UnknownOutcome:
        silence = f"no reply from {entry.write.topic!r:.100}"
        if self._loop.ended:
            return UnknownOutcome(f"{silence}: {self._loop.ended.cause}", entry.server)
        if entry.outcome is None:
            return NoReply(f"{silence} in time: {self._loop.explain().cause}", entry.server)
        if entry.dropped:  # the request has still waited, since another subscriber might have replied
            return NoReply(f"{silence} in time: a queue had no room, and has dropped the request ({entry.dropped})", entry.server)
        return NoReply(f"{silence} in time; check that a subscriber replies, and may publish to the response topic", entry.server)

    def _open(self, topic: str) -> Mailbox:
        if len(self._mailboxes) >= MAX_RESPONSE_TOPICS:
            raise ValueError(f"a client can have {MAX_RESPONSE_TOPICS} response topics; use the same for many requests")

        mailbox = self._mailboxes[topic] = Mailbox(asyncio.get_running_loop().create_future())
        self._loop.spawn(self._listen(topic, mailbox))
        return mailbox

    async def _listen(self, topic: str, mailbox: Mailbox) -> None:
        reader = Tasks()  # of the background thread
        try:
            inbox = await self._session.subscribe(topic, kept=not topic.startswith("$"))
            settle(mailbox.subscribed, None)
            while True:
                message = await inbox.take(reader, math.inf)
                if reply := mailbox.waiting.get(message.correlation_data):
                    settle(reply, message)
        except Error as error:
            del self._mailboxes[topic]
            settle(mailbox.subscribed, self._with_remedy(error, topic))
            for reply in mailbox.waiting.values():
                settle(reply, UnknownOutcome(f"no reply can arrive: {error.cause}", error.server, error.code))

    def _with_remedy(self, error: Error, topic: str) -> Error:
        if isinstance(error, Denied) and topic == self._default_topic:
            return Denied(f"{error.cause}; a request needs a rule that allows subscribing to {self._prefix}#", error.server, error.code)
        return error

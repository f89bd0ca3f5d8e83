"""The interface for threads. Each call runs its twin of foxmq.aio, which has all the logic; see _caller."""

from __future__ import annotations

import contextlib
import ssl
import threading
from typing import Callable, Iterable, Mapping, TypeVar

from ._bid import AsyncBid
from ._caller import Threads, block
from ._claim import AsyncClaim
from ._client import AsyncClient, check_options
from ._errors import Closed, Error
from ._handle import Handle
from ._message import Job, Message, Payload, Will
from ._options import File, Password
from ._owned import AsyncOwned
from ._stream import AsyncStream
from ._subscription import AsyncSubscription
from ._transaction import Change
from ._watch import AsyncWatch
from ._window import AsyncPending
from ._worker import INTERRUPT_GRACE, AsyncWorker
from ._writer import Properties

Handler = Callable[[Job], object]

S = TypeVar("S", bound="Stream")


def connect(
    servers: str | Iterable[str],
    *,
    client_id: str | None = None,
    username: str | None = None,
    password: Password = None,
    tls: bool | ssl.SSLContext = False,
    ca_file: File = None,
    cert_file: File = None,
    key_file: File = None,
    will: Will | None = None,
    keep_alive: int = 5,
    timeout: float = 30,
) -> Client:
    """Connect to the first server that has a quorum, and stay connected in the background.

    servers: a list, or a string with commas. Each is HOST:PORT, or a URL with mqtt, mqtts, ws or wss.
    client_id: must be unique to this client. By default, the node assigns one.
    password: may be a function, which is called before each attempt to connect.
    tls: True trusts the system's authorities. Each of the three files implies TLS too.
    keep_alive: the seconds that a node has for an answer, before the client moves to the next.
    timeout: the seconds for this call, and the default for the client's calls.
    """
    options = check_options(servers, client_id, username, password, tls, ca_file, cert_file, key_file, will, keep_alive)
    return Client(block(AsyncClient(options, timeout, Threads())._start()))


class Blocking:
    def __init__(self, twin: Handle) -> None:
        self._async = twin


class Pending:
    """A write that send has accepted."""

    def __init__(self, twin: AsyncPending) -> None:
        self._async = twin

    def wait(self, timeout: float | None = None) -> str:
        """Return the version, or raise what publish would. After a time-out the write goes on, and wait can be called again."""
        return block(self._async.wait(timeout))


class Writer(Blocking):
    _async: AsyncClient | AsyncClaim

    def publish(
        self,
        topic: str,
        payload: Payload,
        *,
        retain: bool = False,
        qos: int = 1,
        conditions: str | Iterable[str] = (),
        expiry: float | None = None,
        until: float | None = None,
        delay: float | None = None,
        timer: str | None = None,
        properties: Properties | None = None,
        content_type: str | None = None,
        response_topic: str | None = None,
        correlation_data: bytes | None = None,
        timeout: float | None = None,
    ) -> str:
        """Publish a message once, also through a failover, and return its version.

        retain: keep the message as the topic's value. An empty payload deletes the value.
        qos: with 0, wait for no answer, never send again, and return an empty version.
        conditions: such as "absent" or a message's version. If one does not hold, Conflict is raised.
        expiry: the seconds after which the message expires.
        until: retain the message for so many seconds, and then publish its deletion.
        delay, timer: publish so many seconds later. This replaces the waiting message with the same timer name.
        properties: MQTT's user properties. A list of values repeats its name.
        """
        return block(self._async.publish(
            topic, payload, retain=retain, qos=qos, conditions=conditions, expiry=expiry, until=until, delay=delay, timer=timer,
            properties=properties, content_type=content_type, response_topic=response_topic, correlation_data=correlation_data,
            timeout=timeout,
        ))

    def send(
        self,
        topic: str,
        payload: Payload,
        *,
        retain: bool = False,
        qos: int = 1,
        conditions: str | Iterable[str] = (),
        expiry: float | None = None,
        until: float | None = None,
        delay: float | None = None,
        timer: str | None = None,
        properties: Properties | None = None,
        content_type: str | None = None,
        response_topic: str | None = None,
        correlation_data: bytes | None = None,
        timeout: float | None = None,
    ) -> Pending:
        """Like publish, but wait only for room among the writes under way: 1,024 or 64 MiB. The time-out is for that wait.

        Writes of one QoS take effect in the order of the calls. If one fails, the later ones go on. The failure is
        logged, and is raised by the write's wait, or else by the client's next flush or close.
        """
        return Pending(block(self._async.send(
            topic, payload, retain=retain, qos=qos, conditions=conditions, expiry=expiry, until=until, delay=delay, timer=timer,
            properties=properties, content_type=content_type, response_topic=response_topic, correlation_data=correlation_data,
            timeout=timeout,
        )))

    def reply(
        self,
        message: Message,
        payload: Payload,
        *,
        expiry: float | None = None,
        properties: Properties | None = None,
        content_type: str | None = None,
        timeout: float | None = None,
    ) -> str:
        """Answer a message or a job that has a response topic, and return the version of the reply."""
        return block(self._async.reply(message, payload, expiry=expiry, properties=properties, content_type=content_type, timeout=timeout))

    def first(self, topic: str, payload: Payload, *, expiry: float | None = None, timeout: float | None = None) -> bool:
        """Retain the payload if the topic has no value, and report whether this call has won."""
        return block(self._async.first(topic, payload, expiry=expiry, timeout=timeout))

    def transact(self, topics: str | Iterable[str], fn: Change, *, timeout: float | None = None) -> dict[str, bytes]:
        """Change retained values atomically, and return what was written.

        fn gets a dict of the topics' payloads at one moment, with None for an absent one. It returns a dict of the
        payloads to write, in which None deletes. If it returns None or raises, nothing is written. If another client
        changes one of the topics first, fn is called again, so it should have no side effects.
        """
        return block(self._async.transact(topics, fn, timeout=timeout))


class Client(Writer):
    """A client of a cluster, made by connect. Any thread may use it, also a job's handler."""

    _async: AsyncClient

    @property
    def client_id(self) -> str:
        """The client ID, which stays the same over reconnects."""
        return self._async.client_id

    @property
    def server(self) -> str | None:
        """The server that the client is connected to, or None."""
        return self._async.server

    def flush(self, *, timeout: float | None = None) -> None:
        """Wait for all earlier writes of send. Raise the error of one that has failed, unless a call has raised it before."""
        block(self._async.flush(timeout=timeout))

    def request(
        self,
        topic: str,
        payload: Payload,
        *,
        expiry: float | None = None,
        properties: Properties | None = None,
        content_type: str | None = None,
        response_topic: str | None = None,
        timeout: float | None = None,
    ) -> Message:
        """Publish a request once, and return the first reply. Raise NoReply if it was sent, and none has come in time.

        response_topic: by default one below foxmq/USERNAME/client/. It stays subscribed for later requests.
        """
        return block(self._async.request(
            topic, payload, expiry=expiry, properties=properties, content_type=content_type, response_topic=response_topic, timeout=timeout
        ))

    def get(self, topic: str, *, timeout: float | None = None) -> Message | None:
        """Return the retained value of a topic, or None. This sees every write that was acknowledged before, on any node."""
        return block(self._async.get(topic, timeout=timeout))

    def list(self, filter: str, *, timeout: float | None = None) -> dict[str, Message]:
        """Like get, for all values that match a filter at one moment, by topic."""
        return block(self._async.list(filter, timeout=timeout))

    def subscribe(
        self, filter: str, *, on_gap: Callable[[], object] | None = None, session: bool = True, timeout: float | None = None
    ) -> Subscription:
        """Return an iterator of the filter's retained messages, and then of the new ones.

        on_gap: called where messages may be missing, as those at QoS 0 after a reconnect. By default, a warning is logged.
        session: whether the cluster keeps messages at QoS 1 during a reconnect. It does not for filters that begin with $,
            except for $share. A $share subscription without a session loses its unread messages when it ends.
        """
        return Subscription(block(self._async.subscribe(filter, on_gap=on_gap, session=session, timeout=timeout)))

    def watch(self, filter: str, *, timeout: float | None = None) -> Watch:
        """Return an iterator of the filter's retained values and their changes, once its state is complete.

        After a reconnect it yields the differences. A value that has gone is a message whose attribute deleted is true.
        """
        return Watch(block(self._async.watch(filter, timeout=timeout)))

    def own(self, topic: str, value: Payload, *, timeout: float | None = None) -> Owned:
        """Retain a value that the cluster deletes when the connection ends, and write it again after each reconnect."""
        return Owned(block(self._async.own(topic, value, timeout=timeout)))

    def own_first(self, topic: str, value: Payload, *, timeout: float | None = None) -> Bid | None:
        """Like first, but a won bid ends with the connection, and is placed again after each reconnect. Return None if it has lost."""
        bid = block(self._async.own_first(topic, value, timeout=timeout))
        return Bid(bid) if bid else None

    def claim(self, name: str, *, on_waiting: Callable[[], object] | None = None, timeout: float | None = None) -> Claim:
        """Wait until this client holds the name, by default without a limit. A time-out of 0 takes only a free name.

        on_waiting is called once the client is in line behind another.
        """
        return Claim(block(self._async.claim(name, on_waiting=on_waiting, timeout=timeout)))

    def work(
        self,
        queue: str,
        handler: Handler,
        *,
        filter: str | None = None,
        concurrency: int = 1,
        settings: Mapping[str, int] | None = None,
        client_id: str | None = None,
        timeout: float | None = None,
    ) -> Worker:
        """Join a queue, and call the handler for each job in another thread.

        A job is acknowledged when the handler returns. If that raises, the job is tried again, and ends as a dead letter.

        filter: the topics that the queue collects. With it, a missing queue is created.
        concurrency: how many jobs run at once.
        settings: for a queue that is created, such as {"max-attempts": 3, "backoff": 1}. If the queue has others, that is logged.
        client_id: of the worker's own connection; by default CLIENT_ID/work-N, or an assigned one.
        """
        return Worker(block(self._async.work(
            queue, handler, filter=filter, concurrency=concurrency, settings=settings, client_id=client_id, timeout=timeout
        )))

    def close(self, *, timeout: float | None = None) -> None:
        """Give running jobs and the writes of send the time-out to finish, and disconnect. Then raise what flush would.

        That ends claims, owned values, iterators and waiting calls.
        """
        block(self._async.close(timeout=timeout))

    def __enter__(self) -> Client:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        if not kind:
            return self.close()  # which a subclass may have replaced

        self._async._note_exit(kind)
        with contextlib.suppress(Error):  # a failed write is logged, and must not replace the program's exception
            self.close(timeout=INTERRUPT_GRACE)


class Claim(Writer):
    """A name that this client holds. Its writes take effect only while it does. See Client.claim."""

    _async: AsyncClaim

    def __init__(self, twin: AsyncClaim) -> None:
        super().__init__(twin)
        self.name = twin.name

    @property
    def token(self) -> int:
        """The fencing token. It rises with each holder, and when the claim is resumed."""
        return self._async.token

    @property
    def lost(self) -> threading.Event:
        """Is set when the claim has ended for good, also by release."""
        return self._async._ticket.lost

    @property
    def held(self) -> bool:
        """Whether the claim is held now. It is false also while the client reconnects."""
        return self._async.held

    def release(self, *, timeout: float | None = None) -> None:
        """Wait for the claim's writes of send, and pass the name to the next in line."""
        block(self._async.release(timeout=timeout))

    def __enter__(self) -> Claim:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()


class Owned(Blocking):
    """A retained value that the cluster deletes when its client goes. See Client.own."""

    _async: AsyncOwned

    def __init__(self, twin: AsyncOwned) -> None:
        super().__init__(twin)
        self.topic = twin.topic

    def set(self, value: Payload, *, timeout: float | None = None) -> None:
        """Replace the value."""
        block(self._async.set(value, timeout=timeout))

    def release(self, *, timeout: float | None = None) -> None:
        """Delete the value, unless another client has replaced it."""
        block(self._async.release(timeout=timeout))

    def __enter__(self) -> Owned:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()


class Bid(Blocking):
    """A won bid that the cluster deletes when its client goes. See Client.own_first."""

    _async: AsyncBid

    def __init__(self, twin: AsyncBid) -> None:
        super().__init__(twin)
        self.topic = twin.topic

    @property
    def lost(self) -> threading.Event:
        """Is set when the client stops bidding: after a release, or if it could not win again after a reconnect."""
        return self._async._bidder.lost

    def release(self, *, timeout: float | None = None) -> None:
        """Delete the bid, unless it was replaced."""
        block(self._async.release(timeout=timeout))

    def __enter__(self) -> Bid:
        return self

    def __exit__(self, *_: object) -> None:
        self.release()


class Stream(Blocking):
    """An iterator of messages, which ends when it or its client is closed."""

    _async: AsyncStream

    def next(self, timeout: float | None = None) -> Message:
        """Return the next message, or raise Timeout. By default, wait without a limit."""
        return block(self._async.next(timeout))

    def close(self) -> None:
        """Unsubscribe, and drop the unread messages. Those of a $share filter return to its group."""
        block(self._async.close())

    def __iter__(self: S) -> S:
        return self

    def __next__(self) -> Message:
        try:
            return self.next()
        except Closed:
            raise StopIteration from None

    def __enter__(self: S) -> S:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Subscription(Stream):
    """The retained messages of a filter, and then the new ones. See Client.subscribe."""

    _async: AsyncSubscription

    @property
    def gaps(self) -> int:
        """In how many places messages may be missing, because of a reconnect or because too many were unread."""
        return self._async.gaps


class Watch(Stream):
    """The present values of a filter in the cluster's order, and then their changes. See Client.watch."""

    _async: AsyncWatch

    @property
    def state(self) -> dict[str, Message]:
        """A copy of the latest values by topic. It includes the changes that the program has not iterated over yet."""
        return self._async.state

    @property
    def synced(self) -> bool:
        """False from the loss of the connection, the quorum or the permission until the state is complete again."""
        return self._async.synced


class Worker(Blocking):
    """Runs the jobs of a queue in the background. See Client.work."""

    _async: AsyncWorker

    def wait(self, timeout: float | None = None) -> None:
        """Return when the worker or its client was stopped. Raise the error if one has stopped it."""
        block(self._async.wait(timeout))

    def stop(self, *, timeout: float | None = None) -> None:
        """Take no more jobs, and wait for the running ones, by default without a limit. In a handler, do not wait.

        If the node fails meanwhile, wait up to 30 seconds for another that takes their acknowledgements. If the worker has
        no connection already, wait only until each server has been tried.
        After the time-out, the unfinished jobs return to the queue, although their handlers go on.
        """
        block(self._async.stop(timeout=timeout))

    def __enter__(self) -> Worker:
        return self

    def __exit__(self, kind: type[BaseException] | None, *_: object) -> None:
        self.stop(timeout=INTERRUPT_GRACE if kind else None)

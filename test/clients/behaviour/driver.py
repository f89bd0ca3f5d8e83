"""Makes the scenarios' calls in Python. The argument is blocking or asyncio. behaviour_driver_test.go describes the protocol."""

import asyncio
import base64
import concurrent.futures
import inspect
import json
import logging
import queue
import sys

import foxmq

PATIENCE = 60
BLOCKING = sys.argv[1] == "blocking"
KINDS = [
    (foxmq.Conflict, "conflict"), (foxmq.Refused, "refused"), (foxmq.Timeout, "timeout"), (foxmq.UnknownOutcome, "unknown"),
    (foxmq.ClaimLost, "claim-lost"), (foxmq.Closed, "closed"), (foxmq.TakenOver, "taken-over"), ((TypeError, ValueError), "invalid"),
    (queue.Empty, "timeout"), (AttributeError, "missing"),
]

if BLOCKING:
    connect = foxmq.connect
else:
    from foxmq.aio import connect

handles = {}


async def done(result):
    """Await what asyncio returns. A blocking call has its result already."""
    return await result if not BLOCKING and inspect.isawaitable(result) else result


class Step:
    """One call. Each method returns a new handle, the words and fields of a result, or None."""

    def __init__(self, request):
        self.words = [base64.b64decode(word) for word in request["words"]]
        self.fields = {name: base64.b64decode(value) for name, value in request["fields"].items()}
        self.handle = handles.get(request["handle"])
        self.topic = self.words[0].decode() if self.words else None
        self.timeout = self.number("timeout") or PATIENCE

    def text(self, name):
        return self.fields[name].decode() if name in self.fields else None

    def number(self, name):
        return float(self.fields[name]) if name in self.fields else None

    def options(self):
        properties = {}
        for pair in (self.text("properties") or "").split():
            name, _, value = pair.partition(":")
            properties.setdefault(name, []).append(value)
        if self.text("once"):
            properties["foxmq-once"] = [self.text("once")]

        options = {
            "retain": "retain" in self.fields or None,
            "qos": None if self.text("qos") in (None, "default") else int(self.text("qos")),
            "conditions": self.text("if"),
            "until": self.number("until"),
            "delay": self.number("delay"),
            "content_type": self.text("content-type"),
            "response_topic": self.text("response-topic"),
            "correlation_data": self.fields.get("correlation"),
            "properties": {name: values if len(values) > 1 else values[0] for name, values in properties.items()},
            "timeout": self.timeout,
        }
        return {name: value for name, value in options.items() if value is not None}

    async def connect(self):
        options = {} if self.text("keep-alive") == "default" else {"keep_alive": int(self.text("keep-alive"))}
        if self.text("will"):
            options["will"] = foxmq.Will(self.text("will"), "gone", retain=True)
        login = {"username": self.text("user"), "password": self.text("password"), "client_id": self.text("id")}
        return await done(connect(self.text("server"), timeout=self.timeout, **login, **options))

    async def close(self):
        [end] = [getattr(self.handle, name) for name in ("close", "release", "stop") if hasattr(self.handle, name)]
        await done(end())

    async def publish(self):
        return [], {"version": await done(self.handle.publish(self.topic, self.words[1], **self.options()))}

    async def send(self):
        for payload in self.words[1:]:
            await done(self.handle.send(self.topic, payload))
        await done(self.handle.flush())

    async def first(self):
        return ["won" if await done(self.handle.first(self.topic, self.words[1])) else "lost"], {}

    async def swap(self):
        topics = [word.decode() for word in self.words]
        a, b = topics[:2]
        await done(self.handle.transact(topics, lambda old: {a: old[b]} if "half" in self.fields else {a: old[b], b: old[a]}))

    async def get(self):
        found = await done(self.handle.get(self.topic, timeout=self.timeout))
        return describe(found) if found else (["nothing"], {})

    async def list(self):
        found = await done(self.handle.list(self.topic))
        return [word for message in found.values() for word in (message.topic, message.payload)], {}

    async def request(self):
        reply = await done(self.handle.request(self.topic, self.words[1], timeout=self.timeout))
        return [reply.payload], {}

    async def reply(self):
        client, stream = self.handle.client, self.handle
        await done(client.reply(stream.last, self.words[0]))

    async def subscribe(self):
        return Inbox(self.handle, await done(self.handle.subscribe(self.topic)))

    async def watch(self):
        return Inbox(self.handle, await done(self.handle.watch(self.topic)))

    async def own(self):
        return await done(self.handle.own(self.topic, self.words[1]))

    async def set(self):
        await done(self.handle.set(self.words[0]))

    async def claim(self):
        return await done(self.handle.claim(self.topic, timeout=self.timeout))

    async def work(self):
        jobs = Jobs(self.handle, "hold" in self.fields)
        handler = jobs.run if BLOCKING else jobs.run_async
        options = {
            "filter": self.text("filter"),
            "concurrency": int(self.text("concurrency") or 1),
            "settings": {"max-attempts": int(self.text("attempts") or 2)},
            "timeout": self.timeout,
        }
        jobs.worker = await done(self.handle.work(self.topic, handler, **options))
        return jobs

    async def finish(self):
        for payload in self.words:
            self.handle.held.pop(payload).set_result(None)

    async def holds(self):
        return [json.dumps(self.topic in self.handle.stream.state)], {}

    async def next(self):
        return describe(await self.handle.next(self.timeout))

    async def take(self):
        payloads = []
        while payloads[-1:] != self.words:
            payloads.append((await self.handle.next(self.timeout)).payload)
        return payloads, {}

    async def collect(self):
        return sorted([(await self.handle.next(self.timeout)).payload for _ in range(int(self.words[0]))]), {}


class Inbox:
    """A subscription or watch, with the message to reply to."""

    def __init__(self, client, stream):
        self.client = client
        self.stream = stream
        self.close = stream.close

    async def next(self, timeout):
        self.last = await done(self.stream.next(timeout))
        return self.last


class Jobs:
    """A worker, with the jobs that its handler was called with."""

    def __init__(self, client, holds):
        self.client = client
        self.holds = holds
        self.held = {}  # by payload, the futures that running jobs wait for
        self.seen = queue.Queue()

    def hold(self, job):
        finished = self.held[job.payload] = concurrent.futures.Future()
        self.seen.put(job)
        return finished

    def run(self, job):
        if self.holds:
            return self.hold(job).result()

        self.seen.put(job)
        if job.payload == b"fail":
            raise RuntimeError("the job fails")
        return job.response_topic and self.client.reply(job, b"re:" + job.payload)

    async def run_async(self, job):
        await done(asyncio.wrap_future(self.hold(job)) if self.holds else self.run(job))

    async def next(self, timeout):
        return await asyncio.to_thread(self.seen.get, timeout=timeout)

    def stop(self):
        return self.worker.stop()


def describe(message):
    properties = getattr(message, "all_properties", message.properties.items())  # 0.5.0 has only the mapping
    return [message.topic, message.payload], {
        "version": message.version,
        "retain": json.dumps(message.retain),
        "content-type": message.content_type,
        "response-topic": message.response_topic,
        "correlation": message.correlation_data,
        "properties": " ".join(f"{name}:{value}" for name, value in properties if not name.startswith("foxmq-")),
        "sender": message.sender_user,
        "attempt": str(getattr(message, "attempt", 0)),
    }


def failure(error):
    kind = next((name for kinds, name in KINDS if isinstance(error, kinds)), type(error).__name__)
    return [kind, f"0x{error.code:02X}"] if kind == "refused" else [kind], {"error": str(error)}


def encode(value):
    return base64.b64encode(value.encode() if isinstance(value, str) else value or b"").decode()


async def answer(request):
    try:
        result = await getattr(Step(request), request["call"])()
    except Exception as error:
        return failure(error)

    if isinstance(result, tuple):
        return result
    if request["keep"]:
        handles[request["keep"]] = result
    return [], {}


async def main():
    logging.getLogger("foxmq").addHandler(logging.NullHandler())
    while line := await asyncio.to_thread(sys.stdin.readline):
        words, fields = await answer(json.loads(line))
        result = {"words": [encode(word) for word in words], "fields": {name: encode(value) for name, value in fields.items()}}
        print(json.dumps(result), flush=True)


asyncio.run(main())

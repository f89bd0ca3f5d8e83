"""The Python agent of the scenarios. main.go describes the roles."""

import contextlib
import itertools
import os
import sys
import threading
import time

import foxmq

NAME = "python"
PAUSE = 0.7
stopped = threading.Event()


def say(*words):
    os.write(1, " ".join(map(str, [NAME, *words])).encode() + b"\n")


def start(function, *args):
    threading.Thread(target=function, args=args, daemon=True).start()


def rounds():
    return itertools.takewhile(lambda _: not stopped.is_set(), itertools.count(1))


def add(values, topic, amount):
    return {topic: str(int(values[topic] or 0) + amount)}


def pay():
    mine, shop = f"account/{NAME}", "account/shop"
    for _ in rounds():
        client.transact([mine, shop], lambda values: add(values, mine, -1) | add(values, shop, 1))
        say("paid", sum(int(account.text) for account in client.list("account/+").values()))
        time.sleep(PAUSE)


def tally():
    def slowly(values):
        time.sleep(PAUSE)
        return add(values, f"tally/{NAME}", 1)

    for _ in rounds():
        client.transact([f"tally/{NAME}"], slowly)
        say("tallied")


def bid(group="all"):
    for n in rounds():
        task = f"task/{group}/{n}"
        if client.first(task, NAME):
            say("won", task)
        say("bid", task)
        time.sleep(PAUSE)


def win():
    bid(NAME)


def count():
    for n in rounds():
        client.publish(f"log/{NAME}", str(n))
        say("sent", n)
        time.sleep(PAUSE)


def listen():
    for message in client.subscribe("log/+", on_gap=lambda *_: say("gap")):
        say("heard", message.topic, message.text)


def register():
    client.own(f"agents/{NAME}", "starting").set("ready")


def watch():
    def follow(changes):
        for change in changes:
            say("sees", change.topic, change.text)
            say("got", client.get("agents/judge").text)

    for topics in ["agents/#", "$foxmq/holder/#", "$foxmq/presence/ghost"]:
        start(follow, client.watch(topics))


def postpone():
    while True:
        client.publish("alarm", NAME, delay=60, timer=NAME)
        say("postponed")
        time.sleep(PAUSE)


def lead():
    hold("leader", "leads", "resigns")


def guard():
    hold(f"post/{NAME}", "guards", "pauses")


def hold(name, holds, stops):
    def order(claim, token):
        with contextlib.suppress(foxmq.Error):  # it fails when the claim has ended
            claim.publish(f"orders/{name}", str(token))

    while True:
        with client.claim(name) as claim:
            while not claim.lost.is_set():
                if claim.held:
                    say(holds, claim.token)
                    start(order, claim, claim.token)
                else:
                    say(stops)
                claim.lost.wait(PAUSE)
            say(stops)


def work():
    def handle(job):
        milliseconds = int(job.text)
        say("began", job.topic)
        time.sleep(milliseconds / 1000)
        client.publish(f"results/{job.topic}", NAME, retain=True)

    client.work("jobs", handle)


def toil():
    def handle(job):
        say("toils", job.topic)
        stopped.wait()
        if job.returned.is_set():
            say("failed", job.topic, "has returned")

    client.work("long", handle)


def stop():
    client.subscribe("stop").next()
    stopped.set()


def play(role):
    globals()[role]()
    say(f"done-{role}")


threading.excepthook = lambda failure: say("failed", repr(failure.exc_value))
client = foxmq.connect(
    os.environ["SERVERS"],
    client_id=os.environ["CLIENT_ID"],
    username=NAME,
    password=os.environ["PASSWORD"],
    ca_file=os.environ["CA_FILE"],
    timeout=600,
)
for role in ["stop", *sys.argv[1:]]:
    start(play, role)
sys.stdin.read()

"""One agent leads, also through the failure of its node, and all agents learn who that is."""

import json
import threading

import foxmq
from arguments import connect


def say(line: str) -> None:
    print(line + "\n", end="", flush=True)  # in one piece, since two threads print


def announce(holders: foxmq.Watch) -> None:
    for holder in holders:
        say("the leader is " + ("nobody" if holder.deleted else json.loads(holder.text)["holder"]))


with connect() as client:
    threading.Thread(target=announce, args=[client.watch("$foxmq/holder/leader")]).start()

    while True:
        with client.claim("leader") as claim:
            say("I lead")
            claim.lost.wait()
            say("I no longer lead")  # stop the leader's work here

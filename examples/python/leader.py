"""One agent leads as long as it is connected, and all agents learn who that is."""

import json

from swarm import Connection, run


def campaign(connection: Connection) -> None:
    connection.claim("leader")
    connection.subscribe("$foxmq/holder/leader")

    leading = False
    try:
        while message := connection.receive():
            notice = json.loads(message.payload or "{}")
            if message.topic == "$foxmq/holder/leader":
                print("the leader is", notice.get("holder", "nobody"), flush=True)
            elif notice["state"] == "held":
                leading = True
                print("I lead", flush=True)
    finally:
        if leading:
            print("I no longer lead", flush=True)  # stop the leader's work here


run(campaign)

"""One agent leads as long as it is connected, and all agents learn who that is."""

import json

from swarm import client, receive

client.subscribe([("$foxmq/claim/leader", 0), ("$foxmq/holder/leader", 0)])
while message := receive():
    notice = json.loads(message.payload or "{}")
    if message.topic == "$foxmq/holder/leader":
        print("the leader is", notice.get("holder", "nobody"), flush=True)
    elif notice["state"] == "held":
        print("I lead", flush=True)

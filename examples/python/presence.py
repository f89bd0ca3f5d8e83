"""Print who is here, and who comes and goes, on any node."""

from swarm import client, receive

client.subscribe("$foxmq/presence/#")
while message := receive():
    print(message.topic.removeprefix("$foxmq/presence/"), "is here" if message.payload else "is gone", flush=True)

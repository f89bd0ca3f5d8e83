"""Add 1 to a shared counter 50 times. No addition is lost, however many agents do this at once."""

from swarm import get, publish

added = 0
while added < 50:
    payload, version = get("counter")
    value = int(payload or 0) + 1
    if publish("counter", str(value), {"foxmq-if": version}, retain=True):  # otherwise another agent was faster
        added += 1
print("the counter is", value)

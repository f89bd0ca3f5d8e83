"""Postpone an alarm again and again. If this agent hangs or dies, the cluster publishes it."""

from swarm import name, publish, receive

while True:
    publish("alarm", f"{name} is silent", {"foxmq-delay": "3s", "foxmq-timer": f"watchdog/{name}"})
    print("alive", flush=True)
    receive(timeout=1)

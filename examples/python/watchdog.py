"""Postpone an alarm again and again. If this agent hangs or dies, the cluster publishes it."""

import sys

from swarm import name, publish, sleep

seconds = int(sys.argv[3]) if sys.argv[3:] else 20  # long enough to leave a node that is cut off
while True:
    publish("alarm", f"{name} is silent", {"foxmq-delay": f"{seconds}s", "foxmq-timer": f"watchdog/{name}"})
    print("alive", flush=True)
    sleep(1)

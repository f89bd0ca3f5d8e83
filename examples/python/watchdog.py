"""Postpone an alarm again and again. If this agent hangs or dies, the cluster publishes it."""

import sys
import time

from arguments import connect, name

seconds = int(sys.argv[3]) if sys.argv[3:] else 20  # long enough to leave a node that is cut off
with connect() as client:
    while True:
        client.publish("alarm", f"{name} is silent", delay=seconds, timer=f"watchdog/{name}")
        print("alive", flush=True)
        time.sleep(1)

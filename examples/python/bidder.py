"""Bid for one task after another. Each has one winner, who knows it even if its connection broke during the bid."""

import sys

from swarm import name, publish, sleep

tasks = int(sys.argv[3]) if sys.argv[3:] else 100
for task in range(1, tasks + 1):
    if publish(f"$foxmq/first/task/{task}/winner", name, {}):
        print("won task", task, flush=True)
        sleep(0.5)  # stands for the work
    else:
        print("lost task", task, flush=True)

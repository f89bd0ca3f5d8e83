"""Bid for one task after another. Each has one winner, who knows it even if its connection broke during the bid."""

import sys
import time

from arguments import connect, name

tasks = int(sys.argv[3]) if sys.argv[3:] else 100
with connect() as client:
    for task in range(1, tasks + 1):
        if client.first(f"task/{task}/winner", name):
            print("won task", task, flush=True)
            time.sleep(0.5)  # stands for the work
        else:
            print("lost task", task, flush=True)

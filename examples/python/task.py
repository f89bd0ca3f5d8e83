"""One agent owns a task. If it dies, the next in line continues where it stopped."""

import json
import sys

from swarm import client, get, publish, receive

client.subscribe("$foxmq/claim/task/7")
while (notice := json.loads(receive().payload))["state"] != "held":
    print("waiting", flush=True)

# With this condition, an owner that was frozen cannot overwrite its successor's progress.
fence = {"foxmq-if": f"claim {notice['token']} task/7"}
done, _ = get("task/7/progress")
for step in range(int(done or 0) + 1, 11):
    receive(timeout=0.2)  # stands for the work; longer work needs a thread, so that the connection is served
    if not publish("task/7/progress", str(step), fence, retain=True):
        sys.exit("another agent owns the task")
    print("step", step, flush=True)
client.disconnect()

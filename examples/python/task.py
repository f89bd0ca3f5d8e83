"""One agent owns a task. If it dies, the next in line continues where it stopped."""

import json

from swarm import Connection, Reconnect, run


def own(connection: Connection) -> None:
    connection.claim("task/7")
    while (notice := json.loads(connection.receive().payload))["state"] != "held":
        print("waiting", flush=True)

    # With this condition, an owner that was frozen cannot overwrite its successor's progress.
    fence = {"foxmq-if": f"claim {notice['token']} task/7"}
    done, _ = connection.get("task/7/progress")
    for step in range(int(done or 0) + 1, 11):
        connection.sleep(0.2)  # stands for the work
        if not connection.publish("task/7/progress", str(step), fence, retain=True):
            raise Reconnect("the claim has ended")
        print("step", step, flush=True)


run(own)

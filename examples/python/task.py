"""One agent owns a task. If it dies, the next in line continues where it stopped."""

import time

import foxmq
from arguments import connect


def finish(client: foxmq.Client, claim: foxmq.Claim) -> None:
    progress = client.get("task/7/progress")
    done = int(progress.text) if progress else 0
    for step in range(done + 1, 11):
        time.sleep(0.2)  # stands for the work

        # Through the claim, an owner that was frozen cannot overwrite its successor's progress.
        claim.publish("task/7/progress", str(step), retain=True)
        print("step", step, flush=True)


with connect() as client:
    while True:
        try:
            with client.claim("task/7", on_waiting=lambda: print("waiting", flush=True)) as claim:
                finish(client, claim)
            break
        except foxmq.ClaimLost:
            continue  # get back in line

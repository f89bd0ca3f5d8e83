"""Take numbers from the queue of jobs/ID, and retain their squares on results/ID."""

import time

import foxmq
from arguments import connect


def square(job: foxmq.Job) -> None:
    result = int(job.text) ** 2  # an exception rejects the job
    time.sleep(0.2)  # stands for the work
    client.publish(job.topic.replace("jobs", "results", 1), str(result), retain=True)
    print("finished", job.topic, flush=True)


with connect() as client:
    # The first worker creates the queue: one job at a time for each worker, and a rest after a failure.
    client.work("jobs", square, filter="jobs/#", settings={"prefetch": 1, "backoff": 1}).wait()

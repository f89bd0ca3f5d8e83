"""Take numbers from the queue of jobs/ID, and retain their squares on results/ID."""

from swarm import Connection, Reconnect, run

# The first worker creates the queue: one job at a time for each worker, and a rest after a failure.
SETTINGS = {"foxmq-queue-prefetch": "1", "foxmq-queue-backoff": "1"}


def work(connection: Connection) -> None:
    connection.subscribe("$queue/jobs/jobs/#", SETTINGS, qos=1)
    while job := connection.receive():
        try:
            square = str(int(job.payload) ** 2)
        except ValueError as error:
            # Paho cannot reject a message. Leaving without an acknowledgement counts as a failure too.
            raise Reconnect(f"{job.topic} is not an integer") from error
        connection.sleep(0.2)  # stands for the work

        # Acknowledge last. A job may then be done twice, but is never lost.
        connection.publish(job.topic.replace("jobs", "results", 1), square, {}, retain=True)
        connection.client.ack(job.mid, job.qos)
        print("finished", job.topic, flush=True)


run(work)

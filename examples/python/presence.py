"""Print who is here, and who comes and goes, on any node."""

from swarm import Connection, run

here: set[str] = set()


def note(client: str, present: bool) -> None:
    if present and client not in here:
        here.add(client)
        print(client, "is here", flush=True)
    elif not present and client in here:
        here.remove(client)
        print(client, "is gone", flush=True)


def watch(connection: Connection) -> None:
    # Clients that the snapshot does not name have left while we were offline.
    missing = set(here)
    connection.subscribe("$foxmq/presence/#", {"foxmq-snapshot": "1"})

    while message := connection.receive():
        if message.topic == "$foxmq/snapshot":
            for client in missing:
                note(client, False)
        else:
            client = message.topic.removeprefix("$foxmq/presence/")
            missing.discard(client)
            note(client, bool(message.payload))


run(watch)

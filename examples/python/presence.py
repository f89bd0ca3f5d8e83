"""Print who is here, and who comes and goes, on any node."""

from arguments import connect

here: set[str] = set()

with connect() as client:
    for change in client.watch("$foxmq/presence/#"):
        agent = change.topic.removeprefix("$foxmq/presence/")
        if change.deleted:
            here.remove(agent)
            print(agent, "is gone", flush=True)
        elif agent not in here:  # otherwise it has moved to another node
            here.add(agent)
            print(agent, "is here", flush=True)

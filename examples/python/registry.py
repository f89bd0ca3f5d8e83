"""Register a role for as long as this agent is connected, and print the roles of all agents."""

import sys

from arguments import connect, name

with connect() as client:
    client.own(f"agents/{name}", sys.argv[3] if sys.argv[3:] else "scout")

    for role in client.watch("agents/#"):
        agent = role.topic.removeprefix("agents/")
        print(f"{agent} is gone" if role.deleted else f"{agent}: {role.text}", flush=True)

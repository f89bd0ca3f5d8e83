"""Take part in every draw. All agents learn the same winners, also one that comes late."""

from arguments import connect, name
from draw import find_winner

with connect() as client, client.watch("lot/+/state") as states:
    for state in states:
        lot = state.topic.split("/")[1]
        if state.text == "open":
            client.first(f"lot/{lot}/bid/{name}", "in")
            print(name, "has bid for lot", lot, flush=True)
        elif state.text == "shut":
            print("the winner of lot", lot, "is", find_winner(client, lot) or "none", flush=True)

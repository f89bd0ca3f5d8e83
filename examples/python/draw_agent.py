"""Take part in every draw. All agents learn the same winners, also one that comes late."""

import threading

import foxmq
from arguments import connect, name
from draw import find_winner, lots_that_are


def say(line: str) -> None:
    print(line + "\n", end="", flush=True)  # in one piece, since two threads print


def name_winners(client: foxmq.Client) -> None:
    with client:  # an error also ends the bidding, or the agent could win without learning of it
        for lot in lots_that_are(client, "shut"):
            say(f"the winner of lot {lot} is {find_winner(client, lot) or 'none'}")


with connect() as client:
    # Judging runs beside bidding, or many old lots would make the agent miss a deadline.
    threading.Thread(target=name_winners, args=[client], daemon=True).start()

    for lot in lots_that_are(client, "open"):
        client.first(f"lot/{lot}/bid/{name}", "in")
        say(f"{name} has bid for lot {lot}")

"""Give out a task by a draw, in which every agent that bids in time has the same chance."""

import secrets
import sys

from arguments import connect
from draw import PREFIX, find_winner, lots_that_are

seconds = int(sys.argv[3]) if sys.argv[3:] else 5
lot = PREFIX + secrets.token_hex(16)  # the name decides the draw, so nobody may foresee it

with connect() as client:
    # The deadline comes second, so that a slow cluster cannot use up the time for bids.
    client.first(f"lot/{lot}/state", "open")
    client.publish(f"lot/{lot}/state", "shut", retain=True, delay=seconds)
    print("opened lot", lot, flush=True)

    next(lots_that_are(client, "shut", lot))
    winner = find_winner(client, lot)
    if winner:
        client.first(f"lot/{lot}/winner", winner)  # for MQTT 3.1.1 clients that come late
    print("the winner of lot", lot, "is", winner or "none")

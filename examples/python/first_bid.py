"""The first bid wins. Every bidder learns the same winner, also one that comes late."""

from swarm import get, name, publish

publish("$foxmq/first/task/7/winner", name, {})
winner, _ = get("task/7/winner")
print("the winner is", winner.decode())

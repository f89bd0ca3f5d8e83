"""The first bid wins. Every bidder learns the same winner, also one that comes late."""

from swarm import client, name, receive

client.subscribe("task/7/winner", qos=1)
client.publish("$foxmq/first/task/7/winner", name, qos=1)
print("the winner is", receive().payload.decode())

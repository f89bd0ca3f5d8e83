"""The first bid wins. Every bidder learns the same winner, also one that comes late.

This example uses only Paho, version 1 or 2. It connects to the first server, and does not fail over.
"""

import os
import sys
from typing import Any

from paho.mqtt import client as mqtt

if len(sys.argv) < 2:
    sys.exit(f"usage: {sys.argv[0]} NAME [HOST:PORT]")
name = sys.argv[1]
server = sys.argv[2].split(",")[0] if sys.argv[2:] else "127.0.0.1:1883"
host, port = server.rsplit(":", 1)


def on_connect(client: Any, _data: Any, _flags: Any, reason: Any, _properties: Any) -> None:
    if reason != 0:
        sys.exit(f"cannot connect to {server}: {reason}")

    # The subscription begins after the bid, so it finds the winner retained.
    client.publish("$foxmq/first/task/7/winner", name, qos=1)
    client.subscribe("task/7/winner", qos=1)


def on_subscribe(_client: Any, _data: Any, _id: int, reasons: Any, _properties: Any) -> None:
    if reasons[0].value >= 0x80:
        sys.exit(f"cannot subscribe: {reasons[0]}")


def on_message(client: Any, _data: Any, message: Any) -> None:
    print("the winner is", message.payload.decode())
    client.disconnect()


version = [mqtt.CallbackAPIVersion.VERSION2] if hasattr(mqtt, "CallbackAPIVersion") else []
new_client: Any = mqtt.Client  # its signature depends on the version
bidder = new_client(*version, client_id=name, protocol=mqtt.MQTTv5)
if password := os.environ.get("FOXMQ_PASSWORD"):
    bidder.username_pw_set(name, password)
bidder.on_connect = on_connect
bidder.on_subscribe = on_subscribe
bidder.on_message = on_message
bidder.connect(host.strip("[]"), int(port))
bidder.loop_forever()

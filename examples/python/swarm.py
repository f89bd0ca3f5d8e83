"""One MQTT 5 connection for the examples, with Paho 1 or 2. Each example takes the arguments NAME [HOST:PORT]."""

import json
import math
import sys
import time
from typing import Any

from paho.mqtt import client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties
from paho.mqtt.subscribeoptions import SubscribeOptions

name = sys.argv[1]
host, port = (sys.argv[2:] or ["127.0.0.1:1883"])[0].rsplit(":", 1)
inbox: list[Any] = []
api: dict[str, Any] = {"callback_api_version": mqtt.CallbackAPIVersion.VERSION2} if hasattr(mqtt, "CallbackAPIVersion") else {}
client = mqtt.Client(client_id=name, protocol=mqtt.MQTTv5, **api)
client.on_message = lambda _client, _data, message: inbox.append(message)
client.connect(host, int(port), keepalive=5)


def receive(timeout: float = math.inf) -> Any:
    """Return the next message, or None after the timeout. The program ends with its connection, and so with its claims."""
    end = time.monotonic() + timeout
    while not inbox and time.monotonic() < end:
        if client.loop(0.05):
            sys.exit("the connection has ended")
    return inbox.pop(0) if inbox else None


def publish(topic: str, payload: str, instructions: dict[str, str], retain: bool = False) -> bool:
    """Publish, and return False if a condition did not hold. Paho 1 hides the reason code, so ask for a reply."""
    properties = Properties(PacketTypes.PUBLISH)
    properties.UserProperty = [*instructions.items(), ("foxmq-reply", "1")]
    client.publish(topic, payload, qos=1, retain=retain, properties=properties)
    while (message := receive()).topic != "$foxmq/result":
        pass
    result = json.loads(message.payload)
    if not result["ok"] and "failed" not in result:
        sys.exit(result["reason"])
    return bool(result["ok"])


def get(topic: str) -> tuple[bytes, str]:
    """Return the payload that is retained on a topic now, and its version."""
    properties, found = Properties(PacketTypes.SUBSCRIBE), (b"", "absent")
    properties.UserProperty = ("foxmq-snapshot", "1")
    client.subscribe(topic, options=SubscribeOptions(retainAsPublished=True), properties=properties)
    while (message := receive()).topic != "$foxmq/snapshot":
        if message.topic == topic and message.retain:
            at = dict(message.properties.UserProperty)
            found = (message.payload, f"{at['foxmq-index']}.{at.get('foxmq-number', 0)}" if message.payload else "absent")
    client.unsubscribe(topic)
    return found

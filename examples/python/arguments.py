"""The examples' arguments: NAME [HOST:PORT,HOST:PORT,...]. If FOXMQ_PASSWORD is set, they log in as the user NAME."""

import math
import os
import sys

import foxmq

if len(sys.argv) < 2:
    sys.exit(f"usage: {sys.argv[0]} NAME [HOST:PORT,HOST:PORT,...]")
name = sys.argv[1]
servers = sys.argv[2] if sys.argv[2:] else "127.0.0.1:1883"


def connect() -> foxmq.Client:
    """Return a client whose calls wait for as long as the cluster is away."""
    password = os.environ.get("FOXMQ_PASSWORD") or None
    return foxmq.connect(servers, client_id=name, username=name if password else None, password=password, timeout=math.inf)

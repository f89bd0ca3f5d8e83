"""A client for FoxMQ: shared state, claims and work queues that survive a failover. Begin with connect, or with aio.connect.

Each call is written once, as a coroutine in _client or _writer; _blocking has its twin for threads. It begins in the program's
thread or task (_caller), and enters the client's one background thread (_loop), which owns the connections (_link) and their state.
"""

from . import aio as aio  # noqa: F401
from ._blocking import Bid, Claim, Client, Owned, Pending, Subscription, Watch, Worker, connect
from ._errors import ClaimLost, Closed, Conflict, Denied, Error, NoReply, Refused, TakenOver, Timeout, UnknownOutcome, Unsupported
from ._message import Job, Message, Payload, Will
from ._transaction import Values, Writes

__version__ = "0.7.0"

__all__ = [
    "Bid", "Claim", "ClaimLost", "Client", "Closed", "Conflict", "Denied", "Error", "Job", "Message", "NoReply", "Owned", "Payload",
    "Pending", "Refused", "Subscription", "TakenOver", "Timeout", "UnknownOutcome", "Unsupported", "Values", "Watch", "Will", "Worker",
    "Writes", "connect",
]

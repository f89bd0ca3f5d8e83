"""The client for asyncio. It has the calls of foxmq.Client, and raises the errors of foxmq. Begin with connect."""

from ._bid import AsyncBid as Bid
from ._caller import Event
from ._claim import AsyncClaim as Claim
from ._client import AsyncClient as Client
from ._client import connect
from ._owned import AsyncOwned as Owned
from ._subscription import AsyncSubscription as Subscription
from ._watch import AsyncWatch as Watch
from ._window import AsyncPending as Pending
from ._worker import AsyncJob as Job
from ._worker import AsyncWorker as Worker

__all__ = ["Bid", "Claim", "Client", "Event", "Job", "Owned", "Pending", "Subscription", "Watch", "Worker", "connect"]

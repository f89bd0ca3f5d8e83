"""The errors of the package, and the logger for those that no call can raise."""

import logging

log = logging.getLogger("foxmq")


class Error(Exception):
    """The base of all errors. It has the cause, the server if one is concerned, and the MQTT reason code or 0."""

    def __init__(self, cause: str, server: str = "", code: int = 0) -> None:
        super().__init__(cause)
        self.cause = cause
        self.server = server
        self.code = code

    def __str__(self) -> str:
        return f"{self.server}: {self.cause}" if self.server else self.cause


class Timeout(Error, TimeoutError):
    """The time is over, and the call has had no effect."""


class UnknownOutcome(Error):
    """A write was sent, but no answer came. It may have taken effect, or may still do so."""


class NoReply(UnknownOutcome, TimeoutError):
    """A request was sent, but no reply has come in time. Somebody may have handled it, or may still do so."""


class Refused(Error):
    """The request was refused, and has had no effect."""


class Denied(Refused):
    """The login, a certificate or the permissions do not allow the request."""


class WrongNode(Denied):
    """trust.toml lets only other nodes serve the user."""


class Conflict(Refused):
    """A condition of the write does not hold."""

    _condition = ""


class ClaimLost(Error):
    """The claim has ended, so the write has had no effect."""


class Closed(Error):
    """The client, or the object that it has returned, is closed."""


class TakenOver(Error):
    """Another process has connected with the same client ID. This client has stopped."""


class Unsupported(Error):
    """The server is not FoxMQ, or its machine level is too low."""

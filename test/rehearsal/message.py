"""What the ledger knows of one message. A position is the number of an entry."""

from dataclasses import dataclass

# Their handlers may say not_yet.
WAITERS = {"poll", "wait"}
REQUESTS = {"ask", "once", *WAITERS}
# These come through any fault, and take effect exactly once.
DURABLE = {"once", "mail", *WAITERS}


@dataclass(slots=True)
class Message:
    # SENDER>RECEIVER#NUMBER
    id: str
    verb: str
    process: str
    # The key of another singleton that the message, or its receiver's handle, passes through.
    via: str
    position: int
    sent_us: int
    event: str
    is_due: bool
    # With CAF 1.x, the reply to a delegated request takes a connection that nobody watches for it.
    has_direct_reply: bool
    # The process in which its handler has run.
    handler: str = ""
    # The next instance of a durable singleton has started without its change.
    is_undone: bool = False
    # For a request: "answered", "expired", or the code and the text of its error.
    outcome: str = ""
    outcome_position: int = 0
    outcome_us: int = 0

    @property
    def stream(self) -> str:
        return self.id.partition("#")[0]

    @property
    def number(self) -> int:
        return int(self.id.partition("#")[2])

    @property
    def receiver(self) -> str:
        return self.stream.partition(">")[2]

    @property
    def code(self) -> str:
        return self.outcome.partition(" ")[0]

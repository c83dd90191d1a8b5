"""What each fault may cost, by docs/guarantees.md and the pages that it links to.

A fault is asked only about the messages that were sent between its `begin` and its `end`.
"""

from collections import Counter
from math import inf

from message import DURABLE, Message

FLOODED_KEY = "indexer"
# So many articles are a small backlog, which no host may refuse.
FIRST_ARTICLES = 10
# Stands for any process but the victim.
ELSEWHERE = "elsewhere"


class Fault:
    """It costs nothing. That holds for a pause of a host or of the voters, because it is shorter than the ttl."""

    def __init__(self, victim: str, hosts: dict[str, str]) -> None:
        """`victim` is a process. `hosts` has the process of each key that runs."""
        self.victim = victim
        # The keys that have had one instance during the whole fault, or until the victim's death.
        self.hosts = hosts
        # The fault has happened between these two positions.
        self.strike = self.struck = inf
        self.sent: dict[str, Message] = {}
        # For each process: the messages that it has counted as dropped or lost.
        self.counted: Counter[str] = Counter()

    def on_arrival(self, message: Message, position: int) -> None:
        """A one-way message was handled, or a request was answered."""

    def excuses(self, message: Message) -> bool:
        """True if it may have caused the message's error, or else its absence."""
        return False

    def must_count(self, message: Message) -> bool:
        """For a one-way message of a named handle, whose loss is excused."""
        return True

    def uncounted(self, lost: Counter[str]) -> int:
        """`lost` has a number for each sending process. Paxtor's counts are upper bounds."""
        return (lost - self.counted).total()


class Flood(Fault):
    """The flooded key may refuse messages, once it has a backlog. Every other key is still served."""

    def __init__(self, victim: str, hosts: dict[str, str]) -> None:
        super().__init__(victim, hosts)
        self._first = 0

    def has_refused(self) -> bool:
        return any(message.outcome and self.excuses(message) for message in self.sent.values())

    def excuses(self, message: Message) -> bool:
        if message.receiver != FLOODED_KEY:
            return False
        self._first = self._first or next(each.number for each in self.sent.values() if each.receiver == FLOODED_KEY)
        return (message.number >= self._first + FIRST_ARTICLES
                and (message.verb == "tell" or message.code == "overloaded"))

    def uncounted(self, lost: Counter[str]) -> int:
        return max(0, super().uncounted(lost) - self.counted[self.victim])


class Reset(Fault):
    """It costs what is under way on the victim's connections, and what is sent into them until the sender notices."""

    def __init__(self, victim: str, hosts: dict[str, str]) -> None:
        super().__init__(victim, hosts)
        # For each stream: the highest number that has arrived before the strike.
        self._arrived: Counter[str] = Counter()
        # For a stream, and for all streams of a process to a receiver: the position from which it works again.
        self._healed: dict[tuple[str, ...], int] = {}

    def on_arrival(self, message: Message, position: int) -> None:
        if position < self.strike:
            self._arrived[message.stream] = max(self._arrived[message.stream], message.number)
        elif message.position > self.struck:
            self._healed.setdefault((message.stream, message.via), message.position)
            # Two actors can send in another order than that of their entries.
            self._healed.setdefault((message.process, message.receiver, message.via), position)

    def excuses(self, message: Message) -> bool:
        if message.verb in DURABLE or not self._touches(self._way_of(message)) or not self._is_in_time(message):
            return False
        if message.outcome:
            return message.code in ("outcome_unknown", "not_delivered") and message.outcome_position > self.strike
        return message.verb != "ask" or self._may_stay_unanswered(message)

    def _way_of(self, message: Message) -> set[str]:
        """The processes that the message may have needed. A key that starts or stops may be on any host."""
        if message.handler and not message.via:
            return {message.process, message.handler}
        way = {message.process}
        for key in filter(None, (message.receiver, message.via)):
            if key in self.hosts:
                way.add(self.hosts[key])
            elif message.verb == "push" and key == message.receiver:
                way.add(ELSEWHERE)
            else:
                way |= {self.victim, ELSEWHERE}
        return way

    def _is_in_time(self, message: Message) -> bool:
        was_overtaken = not message.handler and message.number < self._arrived[message.stream]
        healed = min(self._healed.get((message.stream, message.via), inf),
                     self._healed.get((message.process, message.receiver, message.via), inf))
        return self.strike < inf and not was_overtaken and message.position < healed

    def _touches(self, way: set[str]) -> bool:
        return self.victim in way and len(way) > 1

    def _may_stay_unanswered(self, message: Message) -> bool:
        return message.has_direct_reply and message.handler == self.victim


class Crash(Reset):
    """It also costs the victim's mailboxes, and nobody is left there to get an answer or to count a loss."""

    def must_count(self, message: Message) -> bool:
        # An earlier message may have reached its mailbox.
        return message.position > self.struck

    def _touches(self, way: set[str]) -> bool:
        return self.victim in way

    def _may_stay_unanswered(self, message: Message) -> bool:
        return message.process == self.victim or super()._may_stay_unanswered(message)


FAULTS = {"pause": Fault, "minority": Fault, "congestion": Fault, "reset": Reset, "crash": Crash, "flood": Flood}

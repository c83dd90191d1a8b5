"""Reads the ledger of a day, and judges it. The verdict uses the order of the entries, and never their times.

An entry is a line: MICROSECONDS PROCESS VERB SUBJECT DETAIL. The id of a message is SENDER>RECEIVER#NUMBER.

  ask ID, tell ID           a request or a one-way message is sent through a named handle
  push ID                   a one-way message is sent to a spawned actor
  handled ID [FLAW]         the receiver's handler runs
  answered ID [FLAW]        the sender gets the reply
  failed ID CODE TEXT       the sender gets an error
  losses N                  a node has counted N more messages as dropped or lost
  counted KEY N             a durable singleton raises its counter to N, for the message that it handles
  loaded KEY, saved KEY     an instance loads its state from outside, and saves it at its end
  subscribed NAME, left NAME
  begin EVENT, end EVENT    the driver's events
  over day                  later messages need not arrive
  finding KIND TEXT         the driver has seen something wrong
  joined PID, activated KEY, flooded KEY   progress that the driver waits for
"""

from collections import Counter, defaultdict
from dataclasses import dataclass

# A message that is sent during one of these events may be refused or lost.
FAULTS = {"pause", "reset", "minority", "flood"}
# These errors tell the caller that no handler has run.
NOT_HANDLED = {"not_delivered", "overloaded", "no_host", "type_mismatch", "start_failed"}
# The time of these requests depends on their size, or on the flood's backlog.
BULKY = {"renderer.reports", "roster", "indexer"}
CALM = "calm"


@dataclass(slots=True)
class Message:
    id: str
    verb: str
    process: str
    receiver: str
    position: int
    sent_us: int
    event: str
    is_due: bool
    handled: bool = False
    # For a request: "answered", or the code and the text of its error.
    outcome: str = ""
    count: int = 0

    def may_fail(self) -> bool:
        return self.event in FAULTS and (self.event, self.receiver) != ("flood", "quiet")


class Ledger:
    def __init__(self) -> None:
        self.position = 0
        self.messages: dict[str, Message] = {}
        # Requests without an outcome, and one-way messages that no handler has seen.
        self.under_way: dict[str, Message] = {}
        # For (process, receiver): the position at which the latest message that got through was sent.
        self.latest_success: dict[tuple[str, str], int] = {}
        # For each subscriber that has not left: likewise for its news.
        self.latest_news: dict[str, int] = {}
        self.progress: Counter[tuple[str, str]] = Counter()
        self.longest_wait_us: dict[str, int] = {}
        self.counted_losses = 0
        self._event = CALM
        self._is_over = False
        self._highest_handled: Counter[str] = Counter()
        self._counters: Counter[str] = Counter()
        self._answered_counts: Counter[str] = Counter()
        self._in_handler: dict[str, Message] = {}
        self._unsaved: dict[str, str] = {}
        self._left: set[str] = set()
        self._found: list[tuple[str, str]] = []

    def add(self, line: str) -> None:
        """Raises ValueError if the line is no entry."""
        time, process, verb, subject, *words = line.split()
        now_us, detail = int(time), " ".join(words)
        self.position += 1
        match verb:
            case "ask" | "tell" | "push":
                receiver = subject.partition(">")[2].partition("#")[0]
                self.messages[subject] = self.under_way[subject] = Message(
                    subject, verb, process, receiver, self.position, now_us, self._event, not self._is_over)
            case "handled" | "answered" | "failed" if subject not in self.messages:
                self._find("never_sent", subject)
            case "handled":
                self._on_handled(self.messages[subject], detail)
            case "answered":
                self._on_answered(self.messages[subject], detail)
                self._on_outcome(self.messages[subject], verb, now_us)
            case "failed":
                self._on_outcome(self.messages[subject], detail, now_us)
            case "losses":
                self.counted_losses += int(subject)
            case "counted":
                self._on_counted(subject.strip('"'), int(detail))
            case "loaded":
                if subject in self._unsaved:
                    self._find("last_save_missing", f"{subject} on {self._unsaved[subject]}")
                self._unsaved[subject] = process
            case "saved":
                if self._unsaved.get(subject) == process:
                    del self._unsaved[subject]
            case "subscribed":
                self.latest_news[subject] = 0
            case "left":
                self._left.add(subject)
                self.latest_news.pop(subject, None)
            case "begin" | "end":
                self._event = subject if verb == "begin" else CALM
            case "over":
                self._is_over = True
            case "finding":
                self._find(subject, detail)
            case "joined" | "activated" | "flooded":
                self.progress[verb, subject] += 1
            case _:
                raise ValueError(f"the ledger has an unknown entry: {line!r}")

    def _find(self, kind: str, text: str) -> None:
        self._found.append((kind, f"{self._event}: {text}"))

    def _on_handled(self, message: Message, flaw: str) -> None:
        stream, _, number = message.id.partition("#")
        if flaw:
            self._find("wrong_content", f"{message.id} has {flaw}")
        if message.handled:
            self._find("handled_twice", message.id)
        elif int(number) < self._highest_handled[stream]:
            self._find("out_of_order", f"{message.id} after #{self._highest_handled[stream]}")
        self._highest_handled[stream] = max(self._highest_handled[stream], int(number))
        message.handled = True
        self._in_handler[message.receiver] = message
        if message.verb != "ask":
            self.under_way.pop(message.id, None)
        if message.receiver in self.latest_news:
            self.latest_news[message.receiver] = max(self.latest_news[message.receiver], message.position)

    def _on_counted(self, key: str, count: int) -> None:
        # An instance that is killed may lose the changes that it has not answered.
        if not self._answered_counts[key] < count <= self._counters[key] + 1:
            self._find("wrong_state", f"{key} counts {count} after {self._counters[key]}")
        self._counters[key] = self._in_handler[key].count = count

    def _on_answered(self, message: Message, flaw: str) -> None:
        self._answered_counts[message.receiver] = max(self._answered_counts[message.receiver], message.count)
        if flaw:
            self._find("wrong_content", f"{message.id} got {flaw}")
        if not message.handled:
            self._find("answered_unhandled", message.id)
        route = message.process, message.receiver
        self.latest_success[route] = max(self.latest_success.get(route, 0), message.position)

    def _on_outcome(self, message: Message, outcome: str, now_us: int) -> None:
        if message.outcome:
            self._find("answered_twice", message.id)
            return
        message.outcome = outcome
        self.under_way.pop(message.id, None)
        if message.receiver not in BULKY:
            # An event can hold up a request that was sent just before it.
            event = self._event if message.event == CALM else message.event
            self.longest_wait_us[event] = max(self.longest_wait_us.get(event, 0), now_us - message.sent_us)

    def _is_unwanted(self, message: Message) -> bool:
        """True for the news that follows the last one that a subscriber has read before it left."""
        stream, _, number = message.id.partition("#")
        return message.receiver in self._left and int(number) > self._highest_handled[stream]

    def missing(self) -> list[Message]:
        return [message for message in self.under_way.values() if message.is_due and not self._is_unwanted(message)]

    def owed(self) -> list[Message]:
        """The messages that are a finding unless they still arrive."""
        return [message for message in self.missing() if message.verb == "ask" or not message.may_fail()]

    def failed(self) -> list[Message]:
        return [message for message in self.messages.values() if message.outcome not in ("", "answered")]

    def uncounted_losses(self) -> int:
        """Paxtor counts only the messages of named handles, and its count is an upper bound."""
        return max(0, sum(message.verb == "tell" for message in self.missing()) - self.counted_losses)

    def findings(self) -> dict[str, list[str]]:
        """For each kind of finding, one line for each case. It is empty if the ledger is whole."""
        found = defaultdict(list)
        for kind, text in self._found:
            found[kind].append(text)
        for message in self.failed():
            text = f"{message.event}: {message.id} {message.outcome}"
            if message.handled and message.outcome.split()[0] in NOT_HANDLED:
                found["false_error"].append(text)
            if not message.may_fail():
                found["failed"].append(text)
        for message in self.owed():
            found["unanswered" if message.verb == "ask" else "lost"].append(f"{message.event}: {message.id}")
        if uncounted := self.uncounted_losses():
            found["uncounted_loss"].append(f"no node has counted {uncounted} of the lost messages")
        if not self.latest_success:
            found["no_traffic"].append("no request was answered")
        return dict(found)

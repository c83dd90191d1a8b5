"""Reads the ledger of a day, and judges it. The verdict uses the order of the entries, and never their times.

An entry is a line: MICROSECONDS PROCESS VERB SUBJECT DETAIL. The id of a message is SENDER>RECEIVER#NUMBER.

  ask ID [VIA], tell ID     a request or a one-way message is sent through a named handle
  push ID [VIA]             a one-way message is sent to a spawned actor of a gateway
  once ID, mail ID          a request with an idempotency key, or a durable message, is sent
  poll ID, wait ID          a call that may wait is sent: it takes a task from the queue, or only reads
  waiting ID                its handler has said not_yet, for the first time in this instance
  took ID [TASK]            a poll gets its reply; a task is the id of the request that has queued it
  expired ID                a poll gets timed_out, and its sender relies on it to have taken nothing
  early ID PROCESS TEXT     an attempt has ended before its timeout, at this HTTP server or at "-"
  handled ID [FLAW]         the receiver's handler runs
  applied ID N              likewise, and it raises its durable counter to N
  answered ID [FLAW]        the sender gets the reply
  failed ID CODE TEXT       the sender gets an error
  retried ID PROCESS TEXT   an HTTP call has failed at this server, and is sent again
  published ID              a topic sends an event to all its subscribers; the id has its own key as the receiver
  heard ID NAME             a subscriber gets that event
  subscribed NAME, left NAME
  losses N                  a node has counted N more messages as dropped or lost
  activated KEY ACTOR, stopped KEY ACTOR REASON   an instance starts and ends
  loaded KEY, saved KEY     an instance loads its state from outside, and saves it at its end
  job ID                    the job that this message has asked for begins to run
  begin EVENT [PROCESS], end EVENT   the driver's events
  strike EVENT, struck EVENT         a reset or a crash happens between these two
  over day                  later messages need not arrive
  finding KIND TEXT         the driver has seen something wrong
  joined PID CAF            a process is ready, with this major version of CAF
  done ORDER                a process has carried out an order that the driver waits for
"""

from collections import Counter, defaultdict
from dataclasses import replace

from faults import FAULTS, FLOODED_KEY, Crash, Fault, Flood
from message import DURABLE, REQUESTS, WAITERS, Message

# These errors tell the caller that no handler has run.
NOT_HANDLED = {"not_delivered", "overloaded", "no_host", "type_mismatch", "start_failed"}
# The time of these requests depends on their size, or on the flood's backlog.
BULKY = {"renderer.reports", "roster", FLOODED_KEY}
CALM = "calm"
QUEUE = "queue"
# In these events, a host stops in good order.
STOPS = {"drain", "sigterm", "scale_in"}
# A first subscription can cross a passivation. After so many events, the host must know of it.
SETTLED_EVENTS = 6


class Ledger:
    def __init__(self) -> None:
        self.position = 0
        self.messages: dict[str, Message] = {}
        # Requests without an outcome, and one-way messages that no handler has seen.
        self.under_way: dict[str, Message] = {}
        # For (process, receiver): the position at which the latest request that got its answer was sent.
        self.latest_success: dict[tuple[str, str], int] = {}
        # For each subscriber that has not left: likewise for its news.
        self.latest_news: dict[str, int] = {}
        # For each key that runs: its process and its actor.
        self.instances: dict[str, tuple[str, str]] = {}
        # For each process: the singletons that an operator or a rebalance has moved to it.
        self.moves_to: Counter[str] = Counter()
        self.faults: list[Fault] = []
        self.progress: Counter[tuple[str, str]] = Counter()
        self.longest_wait_us: dict[str, int] = {}
        self.counted_losses = 0
        # For each waiter: the hosts at which it has waited.
        self.waited_at: defaultdict[str, set[str]] = defaultdict(set)
        # For each task: the poll that has got it.
        self.takers: dict[str, str] = {}
        self._queued: list[Message] = []
        self._stopping: set[str] = set()
        self._event = CALM
        self._is_over = False
        self._has_caf_1 = False
        # For a message that was sent during a fault.
        self._fault_of: dict[str, Fault] = {}
        self._highest_handled: Counter[str] = Counter()
        # For each durable key: the messages that its counter includes.
        self._applied: defaultdict[str, list[Message]] = defaultdict(list)
        self._published: dict[str, Message] = {}
        # For each subscriber, and each instance of its topic: the number of the latest event that it has heard.
        self._heard: defaultdict[str, dict[str, int]] = defaultdict(dict)
        # For each instance of a topic: the events that anybody has heard.
        self._audience: defaultdict[str, set[int]] = defaultdict(set)
        self._stop_reasons: dict[str, str] = {}
        self._unsaved: dict[str, str] = {}
        self._left: set[str] = set()
        self._found: list[tuple[str, str]] = []

    def add(self, line: str) -> None:
        """Raises ValueError if the line is no entry."""
        time, process, verb, subject, *words = line.split()
        now_us, detail = int(time), " ".join(words)
        self.position += 1
        fault = self.faults[-1] if self._event in FAULTS else None
        match verb:
            case "mail" if subject in self.messages:
                pass  # A crash has undone the handler that first took this number.
            case "ask" | "tell" | "push" | "once" | "mail" | "published" | "poll" | "wait":
                self._on_sent(Message(subject, verb, process, detail, self.position, now_us, self._event,
                                      is_due=not self._is_over, has_direct_reply=self._has_caf_1 and bool(detail)),
                              fault)
            case "handled" | "applied" | "answered" | "failed" | "took" | "expired" if subject not in self.messages:
                self.find("never_sent", subject)
            case "heard" if subject not in self._published:
                self.find("never_sent", subject)
            case "handled":
                self._on_handled(self.messages[subject], process, detail)
            case "applied":
                self._on_applied(self.messages[subject], process, int(detail))
            case "answered":
                self._on_answered(self.messages[subject], detail)
                self._on_outcome(self.messages[subject], verb, now_us)
            case "failed":
                self._on_outcome(self.messages[subject], detail, now_us)
            case "waiting":
                self.waited_at[subject].add(process)
            case "took":
                self._on_took(self.messages[subject], detail)
                self._on_outcome(self.messages[subject], "answered", now_us)
            case "expired":
                self._on_outcome(self.messages[subject], verb, now_us)
            case "early":
                if words[0] not in self._stopping:
                    self.find("wait_ended_early", f"{subject} at {detail}")
            case "retried":
                if not self._has_crashed(words[0]):
                    self.find("http_call_failed", f"{subject} at {detail}")
            case "heard":
                self._on_heard(self._published[subject], process, detail)
            case "subscribed":
                self.latest_news[subject] = 0
                self._heard.pop(subject, None)
            case "left":
                self._left.add(subject)
                self.latest_news.pop(subject, None)
            case "losses":
                self.counted_losses += int(subject)
                if fault:
                    fault.counted[process] += int(subject)
            case "activated":
                self.instances[subject] = process, detail
                self.moves_to[process] += self._stop_reasons.pop(subject, "") == "move"
                self.progress[verb, subject] += 1
            case "stopped":
                self._on_stopped(subject, process, *words)
                if fault:
                    fault.hosts.pop(subject, None)
            case "loaded":
                if subject in self._unsaved and not self._has_crashed(self._unsaved[subject]):
                    self.find("last_save_missing", f"{subject} on {self._unsaved[subject]}")
                self._unsaved[subject] = process
            case "saved":
                if self._unsaved.get(subject) == process:
                    del self._unsaved[subject]
            case "job":
                self.progress[verb, subject] += 1
                if self.progress[verb, subject] > 1:
                    self.find("job_ran_twice", f"{subject} on {process}")
            case "begin":
                self._event = subject
                if subject in STOPS:
                    self._stopping.add(detail)
                if subject in FAULTS:
                    self.faults.append(FAULTS[subject](detail, {key: at[0] for key, at in self.instances.items()}))
            case "strike" if fault:
                fault.strike = self.position
            case "struck" if fault:
                fault.struck = self.position
                self.instances = {key: at for key, at in self.instances.items() if not self._has_crashed(at[0])}
            case "end":
                if isinstance(fault, Flood) and not fault.has_refused():
                    self.find("nothing_refused", f"{FLOODED_KEY} has taken every request")
                self._event = CALM
            case "over":
                self._is_over = True
            case "finding":
                self.find(subject, detail)
            case "joined":
                self._has_caf_1 = detail != "0"
                self.progress[verb, subject] += 1
            case "done":
                self.progress[verb, subject] += 1
            case _:
                raise ValueError(f"the ledger has an unknown entry: {line!r}")

    def find(self, kind: str, text: str) -> None:
        self._found.append((kind, f"{self._event}: {text}"))

    def _has_crashed(self, process: str) -> bool:
        return any(isinstance(fault, Crash) and fault.victim == process and fault.strike < self.position
                   for fault in self.faults)

    def _on_sent(self, message: Message, fault: Fault | None) -> None:
        if message.verb == "published":
            self._published[message.id] = message
        else:
            self.messages[message.id] = self.under_way[message.id] = message
        if (message.verb, message.receiver) == ("once", QUEUE):
            self._queued.append(message)
        if fault:
            self._fault_of[message.id] = fault
            fault.sent[message.id] = message

    def _on_arrival(self, message: Message) -> None:
        self.under_way.pop(message.id, None)
        if fault := self._fault_of.get(message.id):
            fault.on_arrival(message, self.position)

    def _on_handled(self, message: Message, process: str, flaw: str = "") -> None:
        highest = self._highest_handled[message.stream]
        if flaw:
            self.find("wrong_content", f"{message.id} has {flaw}")
        if message.handler:
            self.find("handled_twice", message.id)
        # Later requests may overtake one that is sent again.
        elif message.number < highest and message.verb != "once":
            self.find("out_of_order", f"{message.id} after #{highest}")
        self._highest_handled[message.stream] = max(highest, message.number)
        message.handler = process
        if message.verb not in REQUESTS:
            self._on_arrival(message)
        if message.receiver in self.latest_news:
            self.latest_news[message.receiver] = max(self.latest_news[message.receiver], message.position)

    def _on_applied(self, message: Message, process: str, count: int) -> None:
        applied = self._applied[message.receiver]
        undone = applied[count - 1:]
        # A crash may undo the changes that its victim has not answered.
        if count > len(applied) + 1 or any(
                each.outcome == "answered" or not self._has_crashed(each.handler) for each in undone):
            self.find("wrong_state", f"{message.receiver} counts {count} after {len(applied)}")
        for each in reversed(undone):
            each.is_undone = True
            if each.verb in DURABLE:
                each.handler = ""
            if each.verb == "mail":
                self.under_way[each.id] = each
                self._highest_handled[each.stream] = each.number - 1
        del applied[count - 1:]
        applied += [message] * (count - len(applied))
        message.is_undone = False
        self._on_handled(message, process)

    def _on_answered(self, message: Message, flaw: str) -> None:
        if flaw:
            self.find("wrong_content", f"{message.id} got {flaw}")
        # A wait only reads, so its handler may run any number of times, and records none.
        if message.verb != "wait" and (not message.handler or message.is_undone):
            self.find("answered_unhandled", message.id)
        route = message.process, message.receiver
        self.latest_success[route] = max(self.latest_success.get(route, 0), message.position)
        self._on_arrival(message)

    def _on_took(self, poll: Message, task: str) -> None:
        self._on_answered(poll, "")
        if not task:
            return
        if task not in self.messages or not self.messages[task].handler:
            self.find("wrong_content", f"{poll.id} got {task}, which is not in the queue")
        if self.takers.setdefault(task, poll.id) != poll.id:
            self.find("task_taken_twice", f"{task} by {self.takers[task]} and {poll.id}")

    def _on_outcome(self, message: Message, outcome: str, now_us: int) -> None:
        if message.outcome:
            self.find("answered_twice", message.id)
            return
        message.outcome, message.outcome_position, message.outcome_us = outcome, self.position, now_us
        self.under_way.pop(message.id, None)
        if message.receiver not in BULKY and message.verb not in WAITERS:
            # An event can hold up a request that was sent just before it.
            event = self._event if message.event == CALM else message.event
            self.longest_wait_us[event] = max(self.longest_wait_us.get(event, 0), now_us - message.sent_us)

    def _on_heard(self, event: Message, process: str, reader: str) -> None:
        """From the first event that a subscriber hears of an instance, each one counts as a push to it."""
        sender, heard = event.stream.partition(">")[0], self._heard[reader]
        latest = heard.get(sender, event.number - 1)
        for number in range(min(latest + 1, event.number), event.number + 1):
            source, name = self._published[f"{event.stream}#{number}"], f"{sender}>{reader}#{number}"
            if name not in self.messages:
                via = reader if reader in self.instances else ""
                self._on_sent(replace(source, id=name, verb="push", via=via), self._fault_of.get(source.id))
        heard[sender] = max(latest, event.number)
        self._audience[sender].add(event.number)
        self._on_handled(self.messages[name], process)

    def _on_stopped(self, key: str, process: str, actor: str, reason: str) -> None:
        if self.instances.get(key) == (process, actor):
            del self.instances[key]
            self._stop_reasons[key] = reason
        # A reset takes a topic's subscribers away for a while.
        is_cut_off = self._event == "reset" and self.faults[-1].victim == process
        has_audience = len(self._audience.pop(f"{process}.{actor}", ())) >= SETTLED_EVENTS and not is_cut_off
        if reason == "idle" and (has_audience or key in self.latest_news):
            self.find("subscription_passivated", f"{key} on {process}")

    def _is_unwanted(self, message: Message) -> bool:
        """True for the news that follows the last one that a subscriber has read before it left."""
        return message.receiver in self._left and message.number > self._highest_handled[message.stream]

    def _is_missing(self, message: Message) -> bool:
        return message.id in self.under_way and message.is_due and not self._is_unwanted(message)

    def is_excused(self, message: Message) -> bool:
        return message.id in self._fault_of and self._fault_of[message.id].excuses(message)

    def is_owed(self, message: Message) -> bool:
        """True if the message is a finding unless it still arrives."""
        return self._is_missing(message) and not self.is_excused(message)

    def missing(self) -> list[Message]:
        return list(filter(self._is_missing, self.under_way.values()))

    def owed(self) -> list[Message]:
        return list(filter(self.is_owed, self.under_way.values()))

    def failed(self) -> list[Message]:
        return [message for message in self.messages.values() if message.outcome not in ("", "answered", "expired")]

    def untaken_tasks(self) -> list[Message]:
        return [task for task in self._queued
                if task.is_due and task.outcome == "answered" and task.id not in self.takers]

    def moved_waiters(self) -> int:
        """The calls that have waited at one host, and then at another."""
        return sum(len(hosts) > 1 for hosts in self.waited_at.values())

    def uncounted_losses(self, fault: Fault) -> int:
        """Paxtor counts only the one-way messages of named handles."""
        return fault.uncounted(Counter(
            message.process for message in fault.sent.values()
            if message.verb == "tell" and not message.handler and fault.excuses(message) and fault.must_count(message)))

    def findings(self) -> dict[str, list[str]]:
        """For each kind of finding, one line for each case. It is empty if the ledger is whole."""
        found = defaultdict(list)
        for kind, text in self._found:
            found[kind].append(text)
        for message in self.failed():
            text = f"{message.event}: {message.id} {message.outcome}"
            if message.handler and message.code in NOT_HANDLED:
                found["false_error"].append(text)
            if not self.is_excused(message):
                found["failed"].append(text)
        for message in self.messages.values():
            if message.outcome == "expired" and message.handler:
                found["false_error"].append(f"{message.event}: {message.id} timed_out")
        for task in self.untaken_tasks():
            found["task_lost"].append(f"{task.event}: {task.id}")
        for message in self.owed():
            found["unanswered" if message.verb in REQUESTS else "lost"].append(f"{message.event}: {message.id}")
        for fault in self.faults:
            if uncounted := self.uncounted_losses(fault):
                found["uncounted_loss"].append(f"{type(fault).__name__.lower()} of {fault.victim}: {uncounted}")
        if not self.latest_success:
            found["no_traffic"].append("no request was answered")
        return dict(found)

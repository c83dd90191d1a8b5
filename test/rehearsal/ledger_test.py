"""Plants faults in ledgers. The judge must name each, and find nothing in a ledger that is whole."""

import random
import unittest

from faults import FAULTS, FIRST_ARTICLES
from ledger import NOT_HANDLED, SETTLED_EVENTS, STOPS, Ledger
from planting import bystanders, overlooked

CALL = "ask g>warm#1; handled g>warm#1; answered g>warm#1"
# Each fault hits the process h1.
HOSTS = "h1: activated near 1; h1: activated indexer 2; h2: activated far 3"
CUTS = ("reset", "crash")
ARTICLES = "; ".join(f"tell a>indexer#{number}; h1: handled a>indexer#{number}" for number in range(FIRST_ARTICLES))
TASK = "once a>queue#1; h1: applied a>queue#1 1; answered a>queue#1"


def lines_of(entries: list[str]) -> list[str]:
    """An entry comes from the gateway g, unless it begins like "h1:"."""
    return [f"{time} {entry.replace(':', '', 1) if ':' in entry else 'g ' + entry}"
            for time, entry in enumerate(entries) if entry.strip()]


def read(entries: list[str]) -> Ledger:
    ledger = Ledger()
    for line in lines_of(entries):
        ledger.add(line)
    return ledger


def during(event: str, entries: str, before_strike: str = "") -> str:
    if event in CUTS:
        entries = f"{before_strike}; strike {event}; struck {event}; {entries}"
    if event == "flood":
        entries = f"{ARTICLES}; ask a>indexer#50; failed a>indexer#50 overloaded; {entries}"
    return f"begin {event} h1; {entries}; end {event}"


def lost(name: str, sender: str = "g") -> str:
    return f"{sender}: tell {name}; {sender}: losses 1"


def failed(name: str, code: str = "outcome_unknown", via: str = "") -> str:
    return f"ask {name} {via}; failed {name} {code} text"


def random_day(chance: random.Random) -> list[str]:
    """A whole ledger, in which several senders have many messages under way."""
    streams = []
    for sender in range(5):
        sent, rest = [], []
        for number in range(1, 6):
            verb, name = chance.choice(["ask", "tell", "push"]), f"s{sender}>room#{number}"
            sent.append(f"{verb} {name}")
            rest += [f"handled {name}"] + [f"answered {name}"] * (verb == "ask")
        streams.append(sent + rest)
    entries = []
    while streams := [stream for stream in streams if stream]:
        entries.append(chance.choice(streams).pop(0))
    return entries


class Judge(unittest.TestCase):
    def check(self, entries: str, *kinds: str) -> None:
        self.assertEqual(set(read(f"{CALL}; {HOSTS}; {entries}".split(";")).findings()), set(kinds), entries)

    def test_a_random_day_is_whole_until_an_entry_is_dropped_repeated_or_overtaken(self) -> None:
        for seed in range(20):
            day = random_day(random.Random(seed))
            self.assertEqual(read(day).findings(), {})
            for at, entry in enumerate(day):
                without = day[:at] + day[at + 1:]
                self.assertTrue(read(without).findings(), entry)
                verb = entry.split()[0]
                if verb in ("handled", "answered"):
                    self.assertEqual(set(read([*day, entry]).findings()), {f"{verb}_twice"})
                if verb == "handled" and not entry.endswith("#5"):
                    self.assertIn("out_of_order", read([*without, entry]).findings())

    def test_only_a_reset_or_a_crash_costs_messages_and_only_its_own(self) -> None:
        for event in (*FAULTS, "drain", "sigterm", "passivation", "burst", "move", "cache"):
            for entries, kind in ((failed("a>near#1"), "failed"), (lost("a>near#1"), "lost"),
                                  (lost("a>far#1", "h1"), "lost"), ("h1: push a>reader#1", "lost")):
                self.check(during(event, entries), *([] if event in CUTS else [kind]))
                self.check(f"{during(event, '')}; {entries}", kind)
                self.check(f"{entries}; {during(event, '')}", kind)

    def test_no_fault_costs_a_message_that_does_not_need_its_host(self) -> None:
        for event in FAULTS:
            self.check(during(event, failed("a>far#1")), "failed")
            self.check(during(event, failed("a>far#1", "overloaded")), "failed")
            self.check(during(event, lost("a>far#1")), "lost")
            self.check(during(event, "h2: push a>reader#1 far"), "lost")

    def test_a_message_needs_each_host_on_its_way(self) -> None:
        for cut in CUTS:
            self.check(during(cut, failed("a>far#1", via="near")))
            self.check(during(cut, "h2: push a>client#1 near"))
            self.check(during(cut, f"h2: stopped far 3 idle; {lost('a>far#1')}"))
            self.check(during(cut, failed("a>new#1")))
            self.check(during(cut, "ask a>new#1; h2: handled a>new#1; failed a>new#1 outcome_unknown"), "failed")

    def test_a_reset_spares_what_stays_within_its_host(self) -> None:
        self.check(during("reset", lost("a>near#1", "h1")), "lost")
        self.check(during("crash", "", "h1: tell a>near#1"))

    def test_a_cut_costs_nothing_before_it_strikes(self) -> None:
        for cut in CUTS:
            self.check(during(cut, "", lost("a>near#1")))
            self.check(during(cut, "", f"{lost('a>near#1')}; tell a>near#2; h1: handled a>near#2"), "lost")
            self.check(during(cut, "", failed("a>near#1")), "failed")
            self.check(f"begin {cut} h1; {lost('a>near#1')}", "lost")

    def test_a_cut_costs_nothing_once_a_new_message_has_got_through(self) -> None:
        arrives = "handled a>near#2"
        for cut in CUTS:
            self.check(during(cut, f"{lost('a>near#1')}; tell a>near#2; {arrives}"))
            self.check(during(cut, f"{arrives}; {lost('a>near#3')}", "tell a>near#2"))
            self.check(during(cut, f"tell a>near#2; {lost('a>near#3')}; {arrives}"), "lost")
            self.check(during(cut, f"tell a>near#2; {arrives}; {failed('b>near#1')}"), "failed")
            self.check(during(cut, f"tell a>near#2; {arrives}; {lost('b>near#1', 'h2')}"))

    def test_a_cut_excuses_nothing_else(self) -> None:
        one, two = "a>near#1", "a>near#2"
        for entries, kind in ((f"ask {one}", "unanswered"), (failed(one, "overloaded"), "failed"),
                              (failed(one, "no_host"), "failed"), (f"mail {one}", "lost"),
                              (f"once {one}; failed {one} outcome_unknown", "failed"), (f"once {one}", "unanswered"),
                              (f"tell {one}; handled {one}; handled {one}", "handled_twice"),
                              (f"tell {one}; tell {two}; handled {two}; handled {one}", "out_of_order"),
                              (f"ask {one}; answered {one}", "answered_unhandled"), (f"handled {one}", "never_sent"),
                              (f"push {one}; handled {one} another size", "wrong_content"),
                              (f"ask {one}; handled {one}; answered {one} other handles", "wrong_content"),
                              ("finding deaf reader", "deaf")):
            for cut in CUTS:
                self.check(during(cut, entries), kind)

    def test_only_a_dead_caller_or_a_delegation_with_caf_1_gets_no_answer(self) -> None:
        self.check(during("crash", "", "h1: ask a>far#1"))
        self.check(during("reset", "", "h1: ask a>far#1"), "unanswered")
        delegated = during("reset", "", "ask a>far#1 near; h1: handled a>far#1")
        self.check(f"joined 7 1; {delegated}")
        self.check(f"joined 7 0; {delegated}", "unanswered")
        self.check("joined 7 1;" + during("reset", "", "ask a>near#1; h1: handled a>near#1"), "unanswered")

    def test_an_error_must_be_true_even_if_the_handler_runs_later(self) -> None:
        for code in (*NOT_HANDLED, "outcome_unknown"):
            kinds = ["failed", "false_error"] if code != "outcome_unknown" else ["failed"]
            self.check(f"ask a>b#1; handled a>b#1; failed a>b#1 {code} text", *kinds)
            self.check(f"{failed('a>b#1', code)}; handled a>b#1", *kinds)
        self.check(during("reset", f"{failed('a>near#1', 'not_delivered')}; h1: handled a>near#1"), "false_error")

    def test_the_sender_must_count_its_losses_in_the_same_fault(self) -> None:
        two = "tell a>near#1; tell a>near#2"
        for cut in CUTS:
            self.check(during(cut, f"{two}; losses 1; losses 2"))
            self.check(during(cut, f"{two}; losses 1; h2: losses 9"), "uncounted_loss")
            self.check(f"{during(cut, two)}; {during('flood', 'losses 9')}", "uncounted_loss")
        self.check(during("reset", "", two), "uncounted_loss")
        self.check(during("crash", "", two))

    def test_a_flood_must_be_refused_but_only_at_a_long_queue(self) -> None:
        self.check(during("flood", "tell a>indexer#51; h1: losses 1"))
        self.check(during("flood", "tell a>indexer#51; h2: losses 1"), "uncounted_loss")
        self.check(during("flood", failed("a>indexer#51")), "failed")
        self.check(during("flood", "ask a>indexer#51"), "unanswered")
        self.check(during("flood", failed("a>near#1", "overloaded")), "failed")
        self.check(f"begin flood h1; {failed('a>indexer#1', 'overloaded')}", "failed")
        self.check(f"begin flood h1; {ARTICLES}; end flood", "nothing_refused")

    def test_losses_are_planted_where_no_fault_can_cause_them(self) -> None:
        for event in FAULTS:
            entries = during(event, "tell a>near#1; h1: handled a>near#1; tell a>far#1; h2: handled a>far#1")
            lines, both = lines_of(f"{HOSTS}; {entries}".split(";")), {"a>near#1", "a>far#1"}
            hit = {"a>near#1"} if event in CUTS else set()
            self.assertEqual(bystanders(lines), both - hit)
            self.assertEqual(overlooked(lines, both), hit)

    def test_a_subscription_has_a_gap_only_where_its_connection_was_cut(self) -> None:
        def event(number: int, host: str = "h1") -> str:
            return f"{host}: published t>news#{number}; heard t>news#{number} r"

        self.check(f"h1: published t>news#1; {event(2)}; {event(3)}")
        self.check(f"{event(1)}; heard t>news#1 r", "handled_twice")
        self.check(f"{event(1)}; h1: published t>news#2; subscribed r; {event(3)}")
        for fault, host, kinds in (("reset", "h1", []), ("reset", "h2", ["lost"]), ("pause", "h1", ["lost"])):
            self.check(f"{event(1, host)}; {during(fault, f'{host}: published t>news#2')}; {event(3, host)}", *kinds)

    def test_neither_end_of_a_subscription_is_idle(self) -> None:
        events = [f"h1: published h1.1>near#{n}; heard h1.1>near#{n} r" for n in range(SETTLED_EVENTS)]
        for before in ("subscribed near", ";".join(events)):
            self.check(f"{before}; h1: stopped near 1 idle", "subscription_passivated")
            self.check(f"{before}; h1: stopped near 1 drain")
        self.check(f"{events[0]}; h1: stopped near 1 idle")

    def test_a_subscriber_may_miss_only_the_news_after_it_has_left(self) -> None:
        news = "subscribed r; push t>r#1; push t>r#2"
        self.check(f"{news}; handled t>r#1; left r")
        self.check(f"{news}; handled t>r#1", "lost")
        self.check(f"{news}; handled t>r#2; left r", "lost")

    def test_only_a_crash_undoes_a_change_and_only_one_without_an_answer(self) -> None:
        for cut, outcome, right in (("crash", "answered a>near#1", {2}),
                                    ("crash", "failed a>near#1 outcome_unknown", {1, 2}),
                                    ("reset", "failed a>near#1 outcome_unknown", {2})):
            for count in (1, 2, 3):
                self.check(during(cut, f"{outcome}; tell a>near#2; h2: applied a>near#2 {count}",
                                  "ask a>near#1; h1: applied a>near#1 1"), *([] if count in right else ["wrong_state"]))

    def test_a_durable_message_takes_effect_once_and_in_order(self) -> None:
        before = "mail a>near#1; mail a>near#2; h1: applied a>near#1 1; h1: applied a>near#2 2"
        for after, *kinds in (("",), ("applied a>near#1 1; applied a>near#2 2",), ("applied a>near#2 1", "lost"),
                              ("applied a>near#2 3", "handled_twice"),
                              ("applied a>near#2 1; applied a>near#1 2", "out_of_order")):
            self.check(during("crash", after, before), *kinds)

    def test_a_request_with_a_key_takes_effect_once_in_any_order(self) -> None:
        before = "once a>near#1; once a>near#2; h1: applied a>near#1 1"
        for after, *kinds in (("applied a>near#2 2",), ("applied a>near#2 1; applied a>near#1 2",),
                              ("applied a>near#2 1", "answered_unhandled"),
                              ("applied a>near#2 2; applied a>near#1 3", "handled_twice")):
            self.check(during("crash", f"{after}; answered a>near#1; answered a>near#2", before), *kinds)

    def test_an_http_call_may_fail_only_with_its_server(self) -> None:
        for event in (*FAULTS, "drain", "sigterm"):
            for server in ("h1", "h2"):
                call = f"once a>near#1; retried a>near#1 {server} closed; applied a>near#1 1; answered a>near#1"
                self.check(during(event, call), *([] if (event, server) == ("crash", "h1") else ["http_call_failed"]))

    def test_each_task_goes_to_exactly_one_poller(self) -> None:
        first = f"poll p>queue#1; poll q>queue#1; {TASK}"
        takes = "h1: applied p>queue#1 2; took p>queue#1 a>queue#1"
        for entries, *kinds in ((f"{takes}; expired q>queue#1",),
                                (f"{takes}; h1: applied q>queue#1 3; took q>queue#1",),
                                (f"{takes}; h1: applied q>queue#1 3; took q>queue#1 a>queue#1", "task_taken_twice"),
                                (f"{takes}; h1: applied q>queue#1 3; took q>queue#1 a>queue#2", "wrong_content"),
                                (f"{takes}; h1: applied p>queue#1 3; expired q>queue#1", "handled_twice"),
                                ("took p>queue#1 a>queue#1; expired q>queue#1", "answered_unhandled"),
                                ("expired p>queue#1; expired q>queue#1", "task_lost")):
            self.check(f"{first}; {entries}", *kinds)
        self.check(f"over day; {TASK}")

    def test_a_crash_may_give_a_task_to_another_poller_only_before_the_reply(self) -> None:
        before = f"{TASK}; poll p>queue#1; poll q>queue#1; h1: applied p>queue#1 2"
        again = "h2: applied q>queue#1 2; took q>queue#1 a>queue#1"
        self.check(during("crash", f"{again}; expired p>queue#1", before))
        self.check(during("crash", f"took p>queue#1 a>queue#1; {again}", before), "task_taken_twice", "wrong_state")

    def test_a_poll_that_has_timed_out_takes_nothing(self) -> None:
        for entries in ("h1: applied p>queue#1 2; expired p>queue#1", "expired p>queue#1; h1: applied p>queue#1 2"):
            self.check(f"{TASK}; poll p>queue#1; {entries}", "false_error", "task_lost")

    def test_no_event_excuses_a_waiter(self) -> None:
        for event in (*FAULTS, *STOPS):
            self.check(during(event, "wait a>near#1; answered a>near#1"))
            self.check(during(event, "wait a>near#1; answered a>near#1 a count below its goal"), "wrong_content")
            for verb in ("poll", "wait"):
                self.check(during(event, f"{verb} a>near#1"), "unanswered")
                for code in ("outcome_unknown", "not_delivered", "timed_out", "busy"):
                    self.check(during(event, f"{verb} a>near#1; failed a>near#1 {code}"), "failed")

    def test_only_a_server_that_stops_ends_a_wait_early(self) -> None:
        for event in (*FAULTS, *STOPS):
            for server in ("h1", "h2", "-"):
                call = f"poll a>near#1; early a>near#1 {server} text; expired a>near#1"
                self.check(during(event, call), *([] if event in STOPS and server == "h1" else ["wait_ended_early"]))

    def test_a_waiter_moves_if_it_waits_at_two_hosts_and_its_time_is_no_delay(self) -> None:
        day = "wait a>b#1; wait c>b#1; h1: waiting a>b#1; h2: waiting a>b#1; h2: waiting c>b#1; answered a>b#1"
        self.assertEqual(read(day.split(";")).moved_waiters(), 1)
        self.assertEqual(read(day.split(";")).longest_wait_us, {})

    def test_only_a_crash_of_its_host_costs_an_instance_its_last_save(self) -> None:
        self.check("h1: loaded c;" + during("crash", "loaded c"))
        self.check("h2: loaded c;" + during("crash", "loaded c"), "last_save_missing")
        self.check("h1: loaded c;" + during("reset", "loaded c"), "last_save_missing")
        self.check("loaded c; saved c; loaded c")
        self.check("loaded c; loaded c; saved c", "last_save_missing")

    def test_a_start_after_a_passivation_or_a_drain_is_no_move(self) -> None:
        for reason, moves in (("move", 1), ("idle", 0), ("drain", 0)):
            day = f"{HOSTS}; h1: stopped near 1 {reason}; h4: activated near 1; h4: activated new 2"
            self.assertEqual(read(day.split(";")).moves_to["h4"], moves)

    def test_a_job_runs_once(self) -> None:
        self.check("h1: job a>b#1; h2: job a>b#2")
        self.check("h1: job a>b#1; h2: job a>b#1", "job_ran_twice")

    def test_only_messages_before_the_end_must_arrive(self) -> None:
        self.check("over day; ask a>b#1; tell a>b#2")
        self.check("ask a>b#1; over day", "unanswered")

    def test_an_empty_or_damaged_ledger_is_not_whole(self) -> None:
        self.assertEqual(set(read([]).findings()), {"no_traffic"})
        self.assertRaises(ValueError, read, ["hndled a>b#1"])

    def test_a_wait_counts_for_the_event_that_it_meets(self) -> None:
        day = f"ask a>roster#1; {CALL}; ask a>b#1; begin drain; handled a>b#1; answered a>b#1; answered a>roster#1"
        self.assertEqual(read(day.split(";")).longest_wait_us, {"calm": 2, "drain": 3})


if __name__ == "__main__":
    unittest.main()

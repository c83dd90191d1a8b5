"""Plants faults in ledgers. The judge must name each, and find nothing in a ledger that is whole."""

import random
import unittest

from ledger import FAULTS, NOT_HANDLED, Ledger

CALL = "ask g>warm#1; handled g>warm#1; answered g>warm#1"


def read(entries: list[str]) -> Ledger:
    ledger = Ledger()
    for time, entry in enumerate(entries):
        ledger.add(f"{time} g {entry}")
    return ledger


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
        self.assertEqual(set(read(f"{CALL}; {entries}".split(";")).findings()), set(kinds), entries)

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

    def test_only_a_fault_excuses_a_refusal_or_a_loss(self) -> None:
        for event in (*FAULTS, "drain", "sigterm", "passivation", "burst"):
            for entries, kind in (("ask a>b#1; failed a>b#1 overloaded", "failed"), ("tell a>b#1; losses 1", "lost"),
                                  ("push a>b#1", "lost")):
                self.check(f"begin {event}; {entries}; end {event}", *([] if event in FAULTS else [kind]))
                self.check(f"begin {event}; end {event}; {entries}", kind)
                self.check(f"{entries}; begin {event}; end {event}", kind)

    def test_a_fault_excuses_nothing_else(self) -> None:
        for entries, kind in (("ask a>b#1", "unanswered"), ("tell a>b#1; tell a>b#2; losses 1", "uncounted_loss"),
                              ("tell a>b#1; handled a>b#1; handled a>b#1", "handled_twice"),
                              ("tell a>b#1; tell a>b#2; handled a>b#2; handled a>b#1", "out_of_order"),
                              ("ask a>b#1; answered a>b#1", "answered_unhandled"), ("handled a>b#1", "never_sent"),
                              ("push a>b#1; handled a>b#1 another size", "wrong_content"),
                              ("ask a>b#1; handled a>b#1; answered a>b#1 other handles", "wrong_content"),
                              ("finding deaf reader", "deaf")):
            self.check(f"begin reset; {entries}", kind)

    def test_an_error_must_be_true_even_if_the_handler_runs_later(self) -> None:
        for code in (*NOT_HANDLED, "outcome_unknown"):
            kinds = ["false_error"] if code != "outcome_unknown" else []
            self.check(f"begin reset; ask a>b#1; handled a>b#1; failed a>b#1 {code} text", *kinds)
            self.check(f"begin reset; ask a>b#1; failed a>b#1 {code} text; handled a>b#1", *kinds)
            self.check(f"begin reset; ask a>b#1; failed a>b#1 {code} text")

    def test_the_count_of_losses_is_an_upper_bound(self) -> None:
        self.check("begin reset; tell a>b#1; tell a>b#2; tell a>b#3; handled a>b#3; losses 1; losses 2")

    def test_a_flood_must_spare_the_quiet_key(self) -> None:
        self.check("begin flood; ask a>quiet#1; failed a>quiet#1 overloaded", "failed")
        self.check("begin reset; ask a>quiet#1; failed a>quiet#1 outcome_unknown")

    def test_a_subscriber_may_miss_only_the_news_after_it_has_left(self) -> None:
        news = "subscribed r; push t>r#1; push t>r#2"
        self.check(f"{news}; handled t>r#1; left r")
        self.check(f"{news}; handled t>r#1", "lost")
        self.check(f"{news}; handled t>r#2; left r", "lost")

    def test_state_goes_on_from_instance_to_instance(self) -> None:
        for outcome, right in (("answered a>b#1", {2}), ("failed a>b#1 outcome_unknown", {1, 2})):
            for count in (1, 2, 3):
                self.check(f'begin reset; ask a>b#1; handled a>b#1; counted "b" 1; {outcome}; tell a>b#2;'
                           f'handled a>b#2; counted "b" {count}', *([] if count in right else ["wrong_state"]))
        self.check("loaded c; saved c; loaded c")
        self.check("loaded c; loaded c; saved c", "last_save_missing")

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

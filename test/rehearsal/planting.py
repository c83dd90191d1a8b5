"""Checks the judge on the ledger of a real day: it must find losses that are planted during the faults."""

from faults import FAULTS, FLOODED_KEY
from ledger import Ledger


def bystanders(lines: list[str]) -> set[str]:
    """The one-way messages that were sent and handled during a fault that could not hurt them.

    It shares no rule with the judge, and goes by where each message really was handled.
    """
    chosen: set[str] = set()
    victim, senders, handlers, restarted = "", {}, {}, set()
    for line in lines:
        _, process, verb, subject, *words = line.split()
        match verb:
            case "begin":
                victim, senders, handlers, restarted = "".join(words), {}, {}, set()
            case "tell":
                senders[subject] = process
            case "handled" if subject in senders:
                handlers[subject] = process
            case "activated" | "stopped":
                restarted.add(subject)
            case "end" if subject in FAULTS:
                for name, handler in handlers.items():
                    key = name.partition(">")[2].partition("#")[0]
                    is_near = victim in (senders[name], handler) or key in restarted
                    if key != FLOODED_KEY and not (subject in ("reset", "crash") and is_near):
                        chosen.add(name)
    return chosen


def overlooked(lines: list[str], planted: set[str]) -> set[str]:
    """Takes away the arrivals of the messages `planted`, and returns those that the judge does not miss."""
    ledger = Ledger()
    for line in lines:
        verb, subject = line.split()[2:4]
        if verb != "handled" or subject not in planted:
            ledger.add(line)
    return planted - {message.id for message in ledger.owed()}

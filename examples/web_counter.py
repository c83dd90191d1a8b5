"""A counter in the file count.txt, behind any number of Gunicorn's workers. Run it with PAXTOR_VOTERS:

    gunicorn --workers 4 --threads 8 web_counter:app
"""

from collections.abc import Callable
from pathlib import Path

import paxtor


def count() -> int:
    # Each worker joins at its first call. The master must not, because a child of fork cannot use its node.
    with paxtor.default_cluster().lock("counter", timeout=10):
        file = Path("count.txt")
        number = int(file.read_text()) + 1 if file.exists() else 1
        file.with_suffix(".new").write_text(str(number))
        file.with_suffix(".new").replace(file)
        return number


def app(_: object, start_response: Callable[[str, list[tuple[str, str]]], object]) -> list[bytes]:
    try:
        status, text = "200 OK", str(count())
    except paxtor.Unreachable as error:
        status, text = "503 Service Unavailable", str(error)
    except paxtor.TimedOut:
        status, text = "409 Conflict", "the counter is busy"
    start_response(status, [("Content-Type", "text/plain")])
    return [f"{text}\n".encode()]

"""Runs the example http_counter of a release as a cluster of one.

Usage: http_counter.py COMMAND...
"""

import contextlib
import json
import sys
import tempfile

from processes import PATIENCE, free_port, request, start, wait_until


def is_ready(port: int) -> bool:
    try:
        return json.load(request(port, "/ready"))["leader"] == "a"
    except ConnectionRefusedError:
        return False


def main(command: list[str]) -> None:
    with contextlib.ExitStack() as cleanup:
        folder = cleanup.enter_context(tempfile.TemporaryDirectory())
        port = free_port(cleanup)
        service = start(cleanup, [*command, f"--http-port={port}", f"--file={folder}/count"])
        wait_until("the service answers or ends", lambda: service.poll() is not None or is_ready(port))
        for count in range(2):
            answer = json.load(request(port, "/add?lock=count", "POST"))
            assert answer == {"old": count, "new": count + 1, "node": "a"}, answer
        request(port, "/stop", "POST").read()
        assert service.wait(PATIENCE) == 0


if __name__ == "__main__":
    main(sys.argv[1:])

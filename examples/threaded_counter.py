"""A counter in a file, behind threaded HTTP servers that share it. Run it with PAXTOR_VOTERS.

Usage: threaded_counter.py HOST PORT FILE
"""

import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import paxtor

host, port, file = sys.argv[1], int(sys.argv[2]), Path(sys.argv[3])
cluster = paxtor.join()


class Counter(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        try:
            with cluster.lock("counter", timeout=10):
                count = int(file.read_text()) + 1 if file.exists() else 1
                file.with_suffix(".new").write_text(str(count))
                file.with_suffix(".new").replace(file)
        except paxtor.Error as error:
            return self.send_error(503, explain=str(error))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(f"{count}\n".encode())


ThreadingHTTPServer((host, port), Counter).serve_forever()

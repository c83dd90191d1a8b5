"""The processes of a day. Each has a log in the current folder, and a limit of memory."""

import os
import re
import resource
import subprocess
from argparse import Namespace
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from network import FAR, NEAR
from web import ADDRESS

VOTERS, GATEWAYS = ("v1", "v2", "v3"), ("g1", "g2")
# The extra ones come and go with --scale.
STEADY_HOSTS, EXTRA_HOSTS = ("h1", "h2", "h3"), ("h4", "h5")
HOSTS = STEADY_HOSTS + EXTRA_HOSTS
# g2 does not listen.
PORTS = {name: port for port, name in enumerate((*VOTERS, *HOSTS, "g1"), 4801)}
HTTP_PORTS = {name: port + 100 for name, port in PORTS.items()}
# In a mixed cluster, these begin with the old build.
OLD_NODES = (*VOTERS, "h1", "h2", "g1")
MIB = 1 << 20
RESET_PEAK = "5"


class Nodes:
    def __init__(self, options: Namespace, ledger_descriptor: int) -> None:
        self.options = options
        self.ledger_descriptor = ledger_descriptor
        self.running: dict[str, subprocess.Popen[bytes]] = {}
        self.peak_mib: dict[str, int] = {}
        # For a node: variables that replace its usual ones.
        self.settings: dict[str, dict[str, str]] = {}
        self.env = {name: value for name, value in os.environ.items() if not name.startswith("PAXTOR_")}
        self.env |= {"PAXTOR_VOTERS": ",".join(f"{name}={FAR}:{PORTS[name]}" for name in VOTERS),
                     "PAXTOR_INSECURE": "on", "PAXTOR_TTL": f"{options.ttl}s",
                     "PAXTOR_JOIN_TIMEOUT": f"{options.patience}s"}

    def start(self, name: str, build: dict[str, str]) -> int:
        """Returns the process id."""
        env = self.env | {"PAXTOR_NAME": name, "PAXTOR_LOG_LEVEL": "info",
                          "PAXTOR_GUARDIAN_PROGRAM": build["paxtor"] + "-guardian"}
        if name in PORTS:
            env |= {"PAXTOR_LISTEN": f"{NEAR}:{PORTS[name]}", "PAXTOR_ADVERTISE": f"{FAR}:{PORTS[name]}"}
        if name in HOSTS:
            env |= {"REHEARSAL_HOST": "on", "PAXTOR_MOVE_TIMEOUT": f"{self.options.move_timeout}s",
                    "PAXTOR_HTTP": f"{ADDRESS}:{HTTP_PORTS[name]}", "PAXTOR_HTTP_CALLS": "on"}
        if build["release"].startswith("0.9."):
            env["PAXTOR_DRAIN_ON_SIGTERM"] = "10s" if name in HOSTS else "0s"  # It drains only when asked to.
        is_voter = name in VOTERS
        if is_voter and self.options.scale:
            env["PAXTOR_REBALANCE_AFTER"] = "2s"
        env |= self.settings.get(name, {})
        command = [build["paxtor"], "node", "--data-dir", name, "--first-start"] if is_voter else [build["service"]]
        # The limit counts each thread's whole stack.
        limits = ["prlimit", f"--data={self.options.memory * MIB}:", f"--stack={MIB}", "--core=0"]
        with open(f"{name}.log", "ab") as log:
            self.running[name] = subprocess.Popen([*limits, *command], env=env, bufsize=0, stdin=subprocess.PIPE,
                                                  stdout=log if is_voter else self.ledger_descriptor, stderr=log)
        return self.running[name].pid

    def process_name(self, name: str) -> str:
        """As in the ledger."""
        return f"{name}.{self.running[name].pid}"

    def order(self, name: str, text: str) -> None:
        try:
            self.running[name].stdin.write(f"{text}\n".encode())
        except BrokenPipeError:
            pass  # The next look at the processes reports its end.

    def command(self, *words: str) -> subprocess.CompletedProcess[str]:
        """Runs `paxtor` as an operator does."""
        timeout = f"{self.options.move_timeout + self.options.patience}s"
        return subprocess.run([self.options.build["paxtor"], *words, "--timeout", timeout], env=self.env,
                              stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace")

    def memory_of(self, name: str, field: str) -> int:
        """A field of the kernel's status, in bytes. It is 0 for a process that is ending."""
        size = re.search(rf"{field}:\s*(\d+)", Path(f"/proc/{self.running[name].pid}/status").read_text())
        return int(size[1]) * 1024 if size else 0

    def limit_memory(self, name: str, size: int) -> None:
        _, most = resource.getrlimit(resource.RLIMIT_DATA)
        resource.prlimit(self.running[name].pid, resource.RLIMIT_DATA, (size, most))

    @contextmanager
    def room_for_cache(self, name: str, size: int) -> Iterator[None]:
        """Meanwhile the process has a higher limit, and its memory does not count for the peak."""
        self.measure_memory()
        peak = self.peak_mib[name]
        self.limit_memory(name, self.options.memory * MIB + size)
        yield
        self.limit_memory(name, self.options.memory * MIB)
        Path(f"/proc/{self.running[name].pid}/clear_refs").write_text(RESET_PEAK)
        self.peak_mib[name] = peak

    def measure_memory(self) -> None:
        for name, process in self.running.items():
            if process.poll() is None:
                self.peak_mib[name] = max(self.peak_mib.get(name, 0), self.memory_of(name, "VmHWM") // MIB)

    def log_of(self, name: str) -> list[str]:
        return Path(f"{name}.log").read_text(errors="replace").splitlines()

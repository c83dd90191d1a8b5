"""C, C++, Python, an actor and `paxtor lock` compete for one key, through kills, pauses and partitions.

Usage: attack.py PAXTOR LIBRARY CONTENDER [ROUNDS]
A holder appends "TOKEN NAME" to one file, three times, and for as long as the file hold.NAME exists.
Each contender has a network namespace of its own, and a cable to that of the voter.
"""

import os
import random
import signal
import subprocess
import sys
import tempfile
import time
from contextlib import ExitStack
from pathlib import Path

from harness import ROOT, Child, Voter, eventually, run, skip_without, use_build

# With a namespace for the processes too, all end with the first one.
UNSHARE = ["unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc"]
VOTER = "10.77.0.1"
# Its lock is nested and entered twice, and a child process does the work.
PYTHON = """
import contextlib, os, subprocess, paxtor
work = 'while echo "$0 python" >> history && [ -e hold.python ]; do sleep 0.01; done'
cluster = paxtor.join()
while True:
    with contextlib.suppress(paxtor.OwnershipLost, paxtor.Unreachable), cluster.lock("outer"), cluster.lock("prize"):
        with cluster.lock("prize", "inner") as held:
            child = subprocess.Popen(["sh", "-c", work, str(held.token)])
            while child.poll() is None and not held.wait_lost(0.01):
                pass
"""
SHELL = 'while echo "$PAXTOR_TOKEN shell" >> history && [ -e hold.shell ]; do sleep 0.01; done'


def overlaps(history):
    """Returns the lines that were written after a later holder's, or with another holder's token."""
    found, newest = [], (0, "")
    for token, name in history:
        if token > newest[0]:
            newest = (token, name)
        elif (token, name) != newest:
            found.append(f"{name} wrote with {token} after {newest[1]} with {newest[0]}")
    return found


def check_the_checker():
    assert not overlaps([(1, "c"), (1, "c"), (2, "actor")])
    assert overlaps([(1, "c"), (2, "actor"), (1, "c")])
    assert overlaps([(1, "c"), (1, "actor")])


class Contender:
    def __init__(self, name, command, number, stack):
        self.name, self.command, self.cable = name, command, f"cable{number}"
        keeper = stack.enter_context(Child("unshare", "--net", "sh", "-c", "echo; exec cat"))
        keeper.line()
        self.enter = ["nsenter", "--net", "--target", str(keeper.pid)]
        run("ip", "link", "add", self.cable, "type", "veth", "peer", "name", "eth0", "netns", str(keeper.pid))
        run("ip", "link", "set", self.cable, "master", "switch", "up")
        run(*self.enter, "sh", "-ec", f"ip address add 10.77.0.{number + 2}/24 dev eth0; ip link set eth0 up")
        self.process = None

    def keep_running(self):
        if self.process is None or self.process.poll() is not None:
            status = self.process and self.process.returncode
            assert status not in (-signal.SIGSEGV, -signal.SIGBUS, -signal.SIGABRT), f"{self.name}: status {status}"
            self.process = subprocess.Popen([*self.enter, *self.command], stdin=subprocess.DEVNULL)


class Attack:
    def __init__(self, contenders):
        self.contenders = contenders
        self.file = open("history", "a+")
        self.history = []

    def look(self):
        for contender in self.contenders:
            contender.keep_running()
        self.history += [(int(token), name) for token, name in map(str.split, self.file.readlines())]

    def await_line(self, wanted, what):
        """Returns the token of a line that is written from now on."""
        self.look()
        start = len(self.history)
        return eventually(lambda: self.look() or next((line[0] for line in self.history[start:] if wanted(*line)), 0),
                          what)

    def strike(self, victim, fault):
        Path(f"hold.{victim.name}").touch()
        # A holder that has written four lines has seen that file.
        while True:
            token = self.await_line(lambda _, name: name == victim.name, f"{victim.name} holds")
            if self.history[-4:] == [(token, victim.name)] * 4:
                break
        process = victim.process
        if fault == "kill":
            process.kill()
        elif fault == "partition":
            run("ip", "link", "set", victim.cable, "nomaster")
        else:
            process.send_signal(signal.SIGSTOP)
        if fault == "short pause":
            time.sleep(0.3)
            self.look()
        else:
            self.await_line(lambda later, _: later > token, f"another holds after the {fault} of {victim.name}")
        run("ip", "link", "set", victim.cable, "master", "switch")
        process.send_signal(signal.SIGCONT)
        Path(f"hold.{victim.name}").unlink()


def attack(library, contender, rounds):
    run("cc", "-std=gnu11", f"-I{ROOT}/libpaxtor/include", Path(__file__).with_name("contender.c"), library, "-o", "c")
    run("sh", "-ec", f"ip link set lo up; ip link add switch type bridge; ip address add {VOTER}/24 dev switch; "
                     "ip link set switch address 02:00:00:00:00:01 up")
    os.environ.update(PAXTOR_INSECURE="on", PAXTOR_TTL="2s", PAXTOR_LOG_LEVEL="error")
    commands = {"c": ["./c"], "mutex": [contender, "mutex"], "actor": [contender, "actor"],
                "python": [sys.executable, "-c", PYTHON], "shell": ["paxtor", "lock", "prize", "--", "sh", "-c", SHELL]}
    with ExitStack() as stack:
        os.environ["PAXTOR_VOTERS"] = stack.enter_context(Voter(host=VOTER)).voters
        running = Attack([Contender(*named, number, stack) for number, named in enumerate(commands.items())])
        strikes = [(victim, fault) for victim in running.contenders
                   for fault in ("kill", "partition", "short pause", "long pause")] * rounds
        random.shuffle(strikes)
        for victim, fault in strikes:
            print(f"{fault} of {victim.name}", flush=True)
            running.strike(victim, fault)
        for name in commands:
            running.await_line(lambda _, holder, name=name: holder == name, f"{name} holds again")
    found = overlaps(running.history)
    print(*found, f"{len(strikes)} faults, {len(set(running.history))} grants, {len(found)} overlaps", sep="\n")
    return 1 if found else 0


def main():
    program, library, contender = map(os.path.abspath, sys.argv[1:4])
    if os.getpid() != 1:
        skip_without("cc", "ip", "unshare", "nsenter")
        probe = "ip link add type veth && ip link add type bridge"
        if subprocess.run([*UNSHARE, "sh", "-c", probe]).returncode != 0:
            print("skipped: it needs user namespaces, veth and bridges")
            return 77
        with tempfile.TemporaryDirectory(prefix="paxtor-attack-") as work:
            again = [sys.executable, "-B", os.path.abspath(__file__), program, library, contender, *sys.argv[4:]]
            return subprocess.run([*UNSHARE, *again], cwd=work).returncode
    check_the_checker()
    use_build(program, library)
    return attack(library, contender, int(sys.argv[4]) if sys.argv[4:] else 1)


if __name__ == "__main__":
    sys.exit(main())

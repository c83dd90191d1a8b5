"""A private network of machines, with a name server. Each machine is a network namespace on one bridge."""

import itertools
import os
import signal
import socket
import struct
import subprocess
import sys
import threading
from pathlib import Path

GATEWAY = "10.77.0.1"
RESOLV_CONF = f"""nameserver {GATEWAY}
search paxtor.svc.cluster.local svc.cluster.local cluster.local
options ndots:5
"""


def isolate() -> None:
    """Runs this script again as process 1 of new namespaces. Their end removes every process, link and mount."""
    if os.getpid() != 1:
        user = [] if os.geteuid() == 0 else ["--map-root-user"]
        os.environ["PATH"] += ":/usr/sbin:/sbin"
        os.execvp("unshare", ["unshare", *user, "--net", "--pid", "--fork", "--kill-child", "--mount-proc",
                              sys.executable, "-B", *sys.argv])


def run(command: str) -> None:
    subprocess.run(command.split(), check=True)


class NameServer:
    """Answers questions for IPv4 addresses from `records`, and remembers each name that was asked for."""

    def __init__(self) -> None:
        self.records: dict[str, str] = {}
        self.asked: list[str] = []
        self.socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self.socket.bind((GATEWAY, 53))
        threading.Thread(target=self.serve, daemon=True).start()

    def serve(self) -> None:
        while True:
            query, sender = self.socket.recvfrom(512)
            self.socket.sendto(self.answer(query), sender)

    def answer(self, query: bytes) -> bytes:
        labels, at = [], 12
        while length := query[at]:
            labels.append(query[at + 1:at + 1 + length].decode())
            at += 1 + length
        self.asked.append(name := ".".join(labels))
        address = self.records.get(name)
        wants_ipv4 = query[at + 1:at + 3] == b"\0\1"
        record = b""
        if address and wants_ipv4:
            record = struct.pack(">HHHIH", 0xC00C, 1, 1, 0, 4) + socket.inet_aton(address)
        flags = 0x8580 if address else 0x8583  # no error, or no such name
        return query[:2] + struct.pack(">5H", flags, 1, bool(record), 0, 0) + query[12:at + 5] + record


class Network:
    """Make one, after `isolate`."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.numbers = itertools.count(2)
        for command in ("ip link set lo up", "ip link add lan type bridge", f"ip address add {GATEWAY}/24 dev lan",
                        "ip link set lan address 02:77:00:00:00:01 up"):
            run(command)
        for name, text in (("resolv.conf", RESOLV_CONF), ("nsswitch.conf", "hosts: files dns\n")):
            (folder / name).write_text(text)
            subprocess.run(["mount", "--bind", folder / name, f"/etc/{name}"], check=True)
        run("mount -t tmpfs none /run")  # `ip netns` keeps its names there.
        self.names = NameServer()


class Machine:
    """Has an address that no machine had before, and its own /etc/hosts."""

    def __init__(self, network: Network) -> None:
        number = next(network.numbers)
        self.namespace = name = f"m{number}"
        self.address = f"10.77.0.{number}"
        self.hosts = network.folder / f"{name}.hosts"
        self.hosts.write_text("127.0.0.1 localhost\n")
        for command in (f"netns add {name}", f"link add {name} type veth peer name eth0 netns {name}",
                        f"link set {name} master lan up", f"-n {name} address add {self.address}/24 dev eth0",
                        f"-n {name} link set eth0 up", f"-n {name} link set lo up"):
            run(f"ip {command}")

    def unplug(self) -> None:
        run(f"ip link set {self.namespace} down")

    def command(self, argv: list[str]) -> list[str]:
        """Returns the command that runs `argv` on this machine."""
        return ["ip", "netns", "exec", self.namespace, "sh", "-c", 'mount --bind "$0" /etc/hosts && exec "$@"',
                str(self.hosts), *argv]


class Container:
    """Runs a program as process 1 of its own PID namespace, with its output in a file."""

    def __init__(self, machine: Machine, argv: list[str], environment: dict[str, str]) -> None:
        self.log = machine.hosts.with_suffix(".log")
        with self.log.open("w") as output:
            self.process = subprocess.Popen(
                machine.command(["unshare", "--pid", "--fork", "--kill-child", "--mount-proc", *argv]),
                env=environment, stdin=subprocess.DEVNULL, stdout=output, stderr=output)

    def output(self) -> str:
        return self.log.read_text()

    def terminate(self, patience: float) -> int:
        """Sends SIGTERM, and returns the exit status."""
        parent = self.process.pid
        os.kill(int(Path(f"/proc/{parent}/task/{parent}/children").read_text()), signal.SIGTERM)
        return self.process.wait(patience)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

"""The slow network, inside a network namespace of its own.

Nodes listen at NEAR, and are dialed at FAR. A TUN device takes each packet to FAR, and returns it late, with its
addresses swapped. So TCP's handshake and windows see the delay too, and the kernel needs no netem.
"""

import fcntl
import heapq
import itertools
import multiprocessing
import os
import select
import shutil
import struct
import subprocess
import time
from multiprocessing.connection import Connection

NEAR, FAR = "10.9.0.1", "10.9.0.2"
# Of each connection, in each direction. So a short message can overtake the backlog of another link.
BYTES_PER_SECOND = 100_000_000 / 8
CONGESTED_BYTES_PER_SECOND = 200_000
# Large packets cost less processor time.
MTU = 16_000
# With a namespace for the processes too, all end with the first one.
UNSHARE = ["unshare", "--map-root-user", "--net", "--pid", "--kill-child", "--mount-proc"]
TUNSETIFF, IFF_TUN_NO_PI = 0x400454CA, 0x1001
IPV4, TCP, IP_HEADER = 0x45, 6, 20
SYN, RST = 0x02, 0x04


def why_unavailable() -> str:
    """Empty if this machine can run the rehearsal."""
    for tool in ("unshare", "prlimit", "ip"):
        if not shutil.which(tool):
            return f"it needs the program {tool}"
    probe = subprocess.run([*UNSHARE, "ip", "tuntap", "add", "mode", "tun"], capture_output=True, text=True)
    return f"it needs user namespaces and /dev/net/tun: {probe.stderr.strip()}" if probe.returncode else ""


def checksum(data: bytes) -> bytes:
    return struct.pack("!H", -int.from_bytes(data) % 0xFFFF)


def reset_for(packet: bytes) -> bytes:
    """The answer of a firewall that has forgotten this packet's connection."""
    source, target, _, acknowledged = struct.unpack_from("!HHII", packet, IP_HEADER)
    addresses = packet[16:20] + packet[12:16]
    tcp = struct.pack("!HHIIBBH", target, source, acknowledged, 0, 5 << 4, RST, 0)
    tcp += checksum(addresses + struct.pack("!HH", TCP, 20) + tcp) + bytes(2)
    ip = struct.pack("!BBHIBB", IPV4, 0, IP_HEADER + len(tcp), 0, 64, TCP)
    return ip + checksum(ip + addresses) + addresses + tcp


class Line:
    """Carries the packets, in a process of its own. A flow is one direction of a connection: a pair of ports."""

    def __init__(self, device: int, delay: float) -> None:
        self.device = device
        self.delay = delay
        self.bytes = 0
        self.queue: list[tuple[float, int, tuple[int, int], bytes]] = []
        self.order = itertools.count()
        self.busy_until: dict[tuple[int, int], float] = {}
        self.latest: dict[tuple[int, int], bytes] = {}
        self.cut: set[tuple[int, int]] = set()
        self.congested: list[int] = []

    def take(self, packet: bytes) -> None:
        if packet[0] != IPV4 or packet[9] != TCP:
            return
        flow, flags = struct.unpack_from("!HH", packet, IP_HEADER), packet[IP_HEADER + 13]
        if flags & SYN:
            self.cut -= {flow, flow[::-1]}
        if flow in self.cut:
            if not flags & RST:
                os.write(self.device, reset_for(packet))
            return
        self.bytes += len(packet)
        self.latest[flow] = packet
        rate = CONGESTED_BYTES_PER_SECOND if flow[1] in self.congested else BYTES_PER_SECOND
        sent = max(time.monotonic(), self.busy_until.get(flow, 0)) + len(packet) / rate
        self.busy_until[flow] = sent
        swapped = packet[:12] + packet[16:20] + packet[12:16] + packet[20:]
        heapq.heappush(self.queue, (sent + self.delay, next(self.order), flow, swapped))

    def reset(self, port: int) -> None:
        for flow, packet in self.latest.items():
            if port in flow:
                self.cut.add(flow)
                os.write(self.device, reset_for(packet))

    def run(self, orders: Connection) -> None:
        """The answer to each order is the number of bytes so far."""
        while True:
            while self.queue and self.queue[0][0] <= time.monotonic():
                _, _, flow, packet = heapq.heappop(self.queue)
                if flow not in self.cut:
                    os.write(self.device, packet)
            timeout = max(0, self.queue[0][0] - time.monotonic()) if self.queue else None
            ready = select.select([self.device, orders], [], [], timeout)[0]
            if self.device in ready:
                self.take(os.read(self.device, MTU))
            if orders in ready:
                match orders.recv():
                    case "reset", port:
                        self.reset(port)
                    case "congest", ports:
                        self.congested = ports
                orders.send(self.bytes)


class Network:
    def __init__(self, round_trip_ms: float) -> None:
        device = os.open("/dev/net/tun", os.O_RDWR)
        fcntl.ioctl(device, TUNSETIFF, struct.pack("16sH22x", b"line", IFF_TUN_NO_PI))
        for command in ("link set lo up", f"address add {NEAR} peer {FAR} dev line",
                        f"link set line mtu {MTU} txqueuelen 20000 up"):
            subprocess.run(["ip", *command.split()], check=True)
        self._orders, orders = multiprocessing.Pipe()
        line = Line(device, round_trip_ms / 2000)
        multiprocessing.get_context("fork").Process(target=line.run, args=[orders], daemon=True).start()

    def reset(self, port: int) -> None:
        """Ends all connections to this port, and loses what is under way on them."""
        self._orders.send(("reset", port))
        self._orders.recv()

    def congest(self, ports: list[int]) -> None:
        """Slows down what is sent to these ports, and to no others."""
        self._orders.send(("congest", ports))
        self._orders.recv()

    def bytes(self) -> int:
        self._orders.send(None)
        return self._orders.recv()

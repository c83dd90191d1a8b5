"""A cluster of three `paxtor node` processes, each with its HTTP door, and commands that hold locks in
it. Everything that was started has ended when `stop` returns."""

import json
import os
import signal
import socket
import subprocess
import tempfile
import time
import urllib.request

PATIENCE = 30  # seconds until something must have happened


def wait_for(what, look, patience=PATIENCE):
    """Calls `look` until it gives something true, and returns that."""
    end = time.monotonic() + patience
    while True:
        found = look()
        if found:
            return found
        if time.monotonic() > end:
            raise AssertionError(f"after {patience} s still not: {what}")
        time.sleep(0.05)


def free_ports(count):
    """Ports of 127.0.0.1 that nobody has now."""
    taken = [socket.create_server(("127.0.0.1", 0)) for _ in range(count)]
    ports = [one.getsockname()[1] for one in taken]
    for one in taken:
        one.close()
    return ports


class Cluster:
    def __init__(self, program):
        self.program = program
        self.folder = tempfile.TemporaryDirectory(prefix="paxtor-page-")
        self.names = ["a", "b", "c"]
        addresses = [f"127.0.0.1:{port}" for port in free_ports(6)]
        self.address = dict(zip(self.names, addresses))
        self.doors = dict(zip(self.names, addresses[3:]))
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith("PAXTOR_")}
        self.environment["PAXTOR_VOTERS"] = ",".join(f"{n}={a}" for n, a in self.address.items())
        self.environment["PAXTOR_CLUSTER"] = "shop"
        self.url = f"http://{self.doors['a']}/"
        self.nodes = {}
        self.commands = []
        for name in self.names:
            self.start_node(name)
        self.wait_until_ready()

    def start_node(self, name):
        # `paxtor node` with actor types, so that there are singletons to show.
        command = [f"{self.program}-bench", "node", "--name", name, "--listen", self.address[name],
                   "--data-dir", f"{self.folder.name}/{name}", "--http", self.doors[name]]
        if name == "a":
            command.append("--http-values")
        self.nodes[name] = self._start(command, name)

    def start_service(self, name, *flags):
        """A host of service.cpp, which also makes requests."""
        program = os.path.join(os.path.dirname(self.program), "paxtor-page-service")
        self.commands.append(self._start(
            [program, f"--paxtor.name={name}", "--paxtor.listen=127.0.0.1:0", *flags], name))

    def _start(self, command, log):
        with open(f"{self.folder.name}/{log}.log", "ab") as out:
            return subprocess.Popen(command, env=self.environment, stdin=subprocess.DEVNULL,
                                    stdout=out, stderr=out, cwd=self.folder.name,
                                    start_new_session=True)

    def wait_until_ready(self):
        def ready():
            self.check_nodes()
            try:
                with urllib.request.urlopen(f"{self.url}readyz", timeout=5) as answer:
                    return answer.status == 200
            except OSError:
                return False
        wait_for("the node is ready", ready)

    def check_nodes(self):
        for name, node in self.nodes.items():
            if node.poll() is not None:
                with open(f"{self.folder.name}/{name}.log", encoding="utf-8") as log:
                    raise AssertionError(f"node {name} ended with {node.returncode}: {log.read()}")

    def ask(self, path):
        with urllib.request.urlopen(f"{self.url}api/v1/{path}", timeout=10) as answer:
            return json.load(answer)

    def run(self, *arguments):
        """Runs `paxtor` with these, which must work."""
        subprocess.run([self.program, *arguments], env=self.environment, check=True,
                       stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL)

    def import_states(self, states):
        """Imports singletons of the type bank, which no node hosts. Each state needs only its key."""
        path = f"{self.folder.name}/states.jsonl"
        with open(path, "w", encoding="utf-8") as out:
            for state in states:
                print(json.dumps({"kind": "singleton", "type": "bank", "schema": 3, "value": 1, **state}),
                      file=out)
        self.run("state", "import", path)

    def lock(self, *keys, command=("sleep", "3600")):
        """Starts `paxtor lock`, which holds the keys, or waits for them, until it is ended."""
        process = self._start([self.program, "lock", *keys, "--", *command], "lock")
        self.commands.append(process)
        return process

    def kill_node(self, name):
        node = self.nodes.pop(name)
        node.kill()
        node.wait()

    def stop(self):
        for process in [*self.commands, *self.nodes.values()]:
            if process.poll() is None:
                process.send_signal(signal.SIGTERM)
        for process in [*self.commands, *self.nodes.values()]:
            try:
                process.wait(20)
            except subprocess.TimeoutExpired:
                process.kill()
                process.wait()
        self.folder.cleanup()

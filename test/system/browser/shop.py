"""The cluster of cluster.py with the ticket shop of examples/, which is built beside the program."""

import json
import os
import subprocess

from cluster import PATIENCE, Cluster, free_ports, wait_for


class Shop(Cluster):
    def start_example(self, name, *flags):
        """Starts a program of examples/, and waits until it says that it serves."""
        program = os.path.join(os.path.dirname(self.program), "..", "examples", name)
        log = f"{name}-{len(self.commands)}"
        process = self._start([program, *flags], log)
        self.commands.append(process)

        def serves():
            with open(f"{self.folder.name}/{log}.log", encoding="utf-8") as file:
                text = file.read()
            if process.poll() is not None:
                raise AssertionError(f"{name} ended with {process.returncode}: {text}")
            return "serving" in text
        wait_for(f"{name} serves", serves)
        return process

    def start_host(self):
        return self.start_example("ticket_shop", "--role=host", "--paxtor.listen=127.0.0.1:0")

    def start_seat_map(self, port=None):
        """Returns its process and its port."""
        port = port or free_ports(1)[0]
        return self.start_example("seat_map", f"--http-port={port}"), port

    def start_mirror(self):
        """Returns the path of a file that `paxtor state mirror` keeps current."""
        path = f"{self.folder.name}/shop.db"
        self.commands.append(self._start([self.program, "state", "mirror", path], "mirror"))
        return path

    def output(self, *arguments):
        """What `paxtor` prints with these, as JSON."""
        return json.loads(subprocess.check_output(
            [self.program, *arguments, "--timeout", f"{PATIENCE}s"], env=self.environment))

    def buy(self, order, event, seat):
        """Returns how the order has ended."""
        wanted = json.dumps({"event": event, "seat": seat, "card": "card-4242"})
        self.output("call", "order", order, "buy", wanted)

        def outcome():
            status = self.output("call", "order", order, "status")
            return status != "open" and status
        return wait_for(f"{order} has ended", outcome)

    def import_event(self, event, seats):
        """Replaces the state of an event that does not run. `seats`: whether each one is sold."""
        self.import_lines([
            {"kind": "singleton", "key": event, "type": "event", "schema": 1, "value": None},
            *({"kind": "row", "key": event, "map": "seats", "row": seat,
               "value": {"order": f"imported-{seat}", "sold": sold}} for seat, sold in seats.items())])

    def import_lines(self, lines):
        path = f"{self.folder.name}/lines.jsonl"
        with open(path, "w", encoding="utf-8") as out:
            out.writelines(json.dumps(line) + "\n" for line in lines)
        self.run("state", "import", "--overwrite", path)

#!/usr/bin/env python3
"""Runs the Kubernetes manifests, the compose file, and voters with host names, in network namespaces.

Usage: deploy_test.py BUILD [TEST...]   BUILD has the programs paxtor and tickets.
"""

import json
import os
import re
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from collections.abc import Callable
from pathlib import Path

import yaml
from kubelet import MANIFESTS, ROOT, Pod, write_secret
from network import Container, Machine, Network, isolate

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat"))
from processes import PATIENCE, wait_until

MANUAL = ROOT / "docs/operate/kubernetes.md"
VOTERS = ("paxtor-0", "paxtor-1", "paxtor-2")


class NetworkTest(unittest.TestCase):
    network: Network

    def setUp(self) -> None:
        self.work = Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.containers: list[Container] = []
        self.network.names.records.clear()
        self.network.names.asked.clear()

    def watch(self, container: Container) -> Container:
        self.containers.append(container)
        self.addCleanup(container.kill)
        return container

    def wait(self, what: str, condition: Callable[[], object]) -> None:
        try:
            wait_until(what, condition)
        except TimeoutError as error:
            self.fail("\n---\n".join([str(error), *(container.output()[-2000:] for container in self.containers)]))


class KubernetesTest(NetworkTest):
    def setUp(self) -> None:
        super().setUp()
        self.voters: dict[str, Pod] = {}
        shutil.copy(MANIFESTS / "secrets.sh", self.work)
        self.run_step(2)
        self.store_secrets()
        self.operator = self.start(("StatefulSet", "operator"), "operator-0")

    def run_step(self, number: int) -> str:
        """Runs a step of the manual, with a kubectl that only prints the objects that it gets."""
        script = re.search(rf"\*\*{number}\. .*?```sh\n(.*?)```", MANUAL.read_text(), re.DOTALL)[1]
        return subprocess.run(["bash", "-eo", "pipefail", "-c", f"kubectl() {{ cat; echo ---; }}\n{script}"],
                              cwd=self.work, input="", stdout=subprocess.PIPE, text=True, check=True).stdout

    def store_secrets(self) -> None:
        for secret in filter(None, yaml.safe_load_all(self.run_step(3))):
            write_secret(self.work, secret)

    def start(self, owner: tuple[str, str], name: str) -> Pod:
        pod = Pod(self.network, self.work, owner, name)
        self.watch(pod.container)
        return pod

    def start_voter(self, name: str) -> Pod:
        self.voters[name] = self.start(("StatefulSet", "paxtor"), name)
        return self.voters[name]

    def wait_ready(self, *pods: Pod) -> None:
        for pod in pods:
            self.wait(f"{pod.name} is ready", lambda pod=pod: pod.passes("readinessProbe"))

    def start_voters(self) -> None:
        for name in VOTERS:
            self.start_voter(name).publish()
        self.wait_ready(*self.voters.values())

    def paxtor(self, *arguments: str, pod: Pod | None = None, status: int = 0) -> str:
        with (pod or self.operator).exec("paxtor", *arguments) as command:
            output = command.communicate(timeout=PATIENCE)[0]
        self.assertEqual(command.returncode, status, output)
        return output

    def ask(self, *arguments: str) -> dict:
        return json.loads(self.paxtor(*arguments, "--json"))

    def test_voters_start_in_any_order_and_before_their_names_resolve(self) -> None:
        for name in reversed(VOTERS):
            pod = self.start_voter(name)
            self.wait(f"{name} is live", lambda pod=pod: pod.passes("livenessProbe"))
        asked = self.network.names.asked
        self.wait("all names were asked for in vain", lambda: len(set(asked)) >= len(VOTERS))
        self.assertFalse(any(pod.passes("readinessProbe") for pod in self.voters.values()))
        for pod in self.voters.values():
            pod.publish()
        self.wait_ready(*self.voters.values())
        # The final dots kept the resolver from trying its search domains.
        self.assertEqual(set(asked), set(self.network.names.records))
        for pod in self.voters.values():
            self.assertNotRegex(pod.container.output(), "is no option|loopback|no guardian|not durable")

    def test_a_renewal_and_a_rolling_update_to_new_addresses_cost_no_lock(self) -> None:
        self.start_voters()
        holder = self.enterContext(self.operator.exec("paxtor", "lock", "k", "--", "sh", "-c", "echo held; exec cat"))
        self.assertEqual(holder.stdout.readline(), "held\n")
        token = self.ask("why", "k")["holder"]["token"]
        before = {voter["voter"] for voter in self.ask("members")["voters"]}
        subprocess.run(["paxtor", "certs", "renew"], cwd=self.work, stdout=subprocess.DEVNULL, check=True)
        self.store_secrets()
        self.wait("all voters have reloaded",
                  lambda: all("was reloaded" in pod.container.output() for pod in self.voters.values()))
        for name in reversed(VOTERS):
            self.assertEqual(self.voters[name].delete(), 0)
            # As fsGroup does.
            subprocess.run(["chmod", "-R", "g+rwX", self.work / f"data-{name}"], check=True)
            self.start_voter(name).publish()
            self.wait_ready(self.voters[name])
        self.assertEqual(self.ask("why", "k")["holder"]["token"], token)
        self.assertEqual({voter["voter"] for voter in self.ask("members")["voters"]}, before)
        self.assertEqual((holder.communicate(timeout=PATIENCE)[0], holder.returncode), ("", 0))
        self.assertEqual(set(self.network.names.asked), set(self.network.names.records))

    def test_a_rolling_update_costs_no_lock_while_the_names_keep_their_old_addresses(self) -> None:
        self.start_voters()
        holder = self.enterContext(self.operator.exec("paxtor", "lock", "k", "--", "sh", "-c", "echo held; exec cat"))
        self.assertEqual(holder.stdout.readline(), "held\n")
        token = self.ask("why", "k")["holder"]["token"]
        for name in VOTERS[:2]:
            self.assertEqual(self.voters[name].delete(), 0)
            if name == VOTERS[1]:  # With a blank store it must find a majority to choose its cluster.
                shutil.rmtree(self.work / f"data-{name}")
            self.wait_ready(self.start_voter(name))
        # A new client needs a majority too, and only one name leads to a voter.
        self.assertEqual(self.ask("why", "k")["holder"]["token"], token)
        waiter = self.enterContext(self.operator.exec("paxtor", "lock", "k", "--", "echo", "granted"))
        self.addCleanup(waiter.kill)  # After a failure it would wait for the holder for ever.
        self.wait("the waiter is queued", lambda: self.ask("why", "k")["waiting_count"])
        self.assertEqual(self.voters[VOTERS[2]].delete(), 0)
        # Now no name does, and the release and the grant need both new pods.
        self.assertEqual((holder.communicate(timeout=PATIENCE)[0], holder.returncode), ("", 0))
        self.assertIn("granted\n", waiter.communicate(timeout=PATIENCE)[0])
        # The last voter waits for DNS, and one name is enough.
        last = self.start_voter(VOTERS[2])
        self.voters[VOTERS[0]].publish()
        self.wait_ready(last)

    def test_entries_outlive_the_loss_of_all_pods_and_then_of_one_volume(self) -> None:
        self.start_voters()
        self.paxtor("put", "bucket", "k", "42")
        for pod in self.voters.values():
            pod.machine.unplug()
            pod.container.kill()
        self.start_voters()
        self.assertEqual(self.voters["paxtor-1"].delete(), 0)
        shutil.rmtree(self.work / "data-paxtor-1")
        self.start_voter("paxtor-1").publish()
        self.wait_ready(self.voters["paxtor-1"])
        # Being ready means that its vote counts.
        self.assertEqual(self.voters["paxtor-0"].delete(), 0)
        self.assertEqual(self.paxtor("get", "bucket", "k", "--join-timeout", "30s"), "42\n")

    def test_the_sample_hands_its_singleton_over_on_sigterm(self) -> None:
        self.start_voters()
        pods = {name: self.start(("Deployment", "tickets"), name) for name in ("tickets-x", "tickets-y")}
        self.wait_ready(*pods.values())
        self.wait("both print tickets", lambda: all("ticket " in pod.container.output() for pod in pods.values()))
        host = pods.pop(self.ask("whereis", "tickets")["node"])
        (other,) = pods.values()
        self.assertEqual(host.delete(), 143)
        printed = other.container.output().count("\n")
        self.wait("the other pod goes on", lambda: other.container.output().count("\n") > printed + 1)
        self.assertEqual(self.ask("whereis", "tickets")["node"], other.name)
        self.assertRegex(other.container.output(), r"^(ticket .*\n)+$")
        self.assertNotIn("without a complete drain", host.container.output())

    def test_the_guardian_reports_a_crash_of_the_sample(self) -> None:
        self.start_voters()
        pod = self.start(("Deployment", "tickets"), "tickets-x")
        self.wait("it prints tickets", lambda: "ticket " in pod.container.output())
        pid = pod.container.process.pid
        for _ in ("init", "program"):
            # The init's later child is the guardian, which it has adopted.
            pid = int(Path(f"/proc/{pid}/task/{pid}/children").read_text().split()[0])
        os.kill(pid, signal.SIGKILL)
        self.assertEqual(pod.container.process.wait(PATIENCE), 137)
        ends = {end["node"]: end["reason"] for end in self.ask("members")["ended"]}
        self.assertEqual(ends[pod.name], "process_died")

    def test_only_the_operators_pod_makes_operators_calls(self) -> None:
        self.start_voters()
        voter = self.voters["paxtor-0"]
        self.assertNotIn("warning", self.paxtor("status", pod=voter))
        backup = ("snapshot", "save", str(self.work / "backup"))
        self.assertIn("only an operator", self.paxtor(*backup, pod=voter, status=1))
        self.paxtor(*backup)


class ComposeTest(NetworkTest):
    def test_the_services_make_certificates_and_form_a_healthy_cluster(self) -> None:
        services = yaml.safe_load((ROOT / "tools/packaging/containers/compose.yaml").read_text())["services"]
        image = (ROOT / "tools/packaging/containers/Containerfile").read_text()
        entrypoint = json.loads(re.search(r"^ENTRYPOINT (.*)", image, re.MULTILINE)[1])

        def in_service(name: str, text: str) -> str:
            """Replaces the mount paths of the service's volumes with folders."""
            folders = {volume.split(":")[1]: self.work / volume.split(":")[0] for volume in services[name]["volumes"]}
            return re.sub("|".join(folders), lambda match: str(folders[match[0]]), text)

        def environment(name: str) -> dict[str, str]:
            variables = {key: in_service(name, value) for key, value in services[name]["environment"].items()}
            return variables | {"PATH": os.environ["PATH"]}

        (self.work / "authority").mkdir()
        # This machine has no user paxtor.
        script = "chown() { :; }\n" + in_service("certs", services["certs"]["command"][0])
        for _ in range(2):
            subprocess.run([*services["certs"]["entrypoint"], script], stdout=subprocess.DEVNULL, check=True)
        machines = {name: Machine(self.network) for name in "abc"}
        self.network.names.records.update({name: machine.address for name, machine in machines.items()})
        for name, machine in machines.items():
            self.watch(Container(machine, [*entrypoint, *services[name]["command"]], environment(name)))
        for name, machine in machines.items():
            probe = machine.command(services[name]["healthcheck"]["test"][1:])
            self.wait(f"{name} is healthy", lambda probe=probe: not subprocess.run(probe, capture_output=True,
                                                                                   check=False).returncode)
        for name, status in (("a", 1), ("operator", 0)):
            drain = subprocess.run(machines["a"].command(["paxtor", "drain", "c"]), env=environment(name),
                                   capture_output=True, text=True, check=False)
            self.assertEqual((drain.returncode, "only an operator" in drain.stderr), (status, status != 0), drain)


class HostNameTest(NetworkTest):
    def node(self, machine: Machine, *flags: str) -> Container:
        argv = ["paxtor", "node", "--memory", "--first-start", "--guardian=off", *flags]
        return self.watch(Container(machine, argv, {"PATH": os.environ["PATH"]}))

    def test_a_voter_on_debians_own_name_warns_and_the_cure_works(self) -> None:
        machines = {name: Machine(self.network) for name in "ab"}
        for name, machine in machines.items():
            # The names are only in /etc/hosts, which knows no final dot.
            machine.hosts.write_text("".join(f"{'127.0.1.1' if other == name else peer.address} db-{other}\n"
                                             for other, peer in machines.items()))
        flags = ("--voters", "a=db-a:4800,b=db-b.:4800", "--insecure")
        for name, machine in machines.items():
            node = self.node(machine, "--name", name, *flags)
            self.wait("it warns", lambda node=node: "set the option listen to 0.0.0.0:4800" in node.output())
            self.assertIn(f"db-{name} resolves to 127.0.1.1", node.output())
            node.terminate(PATIENCE)
        cured = [self.node(machine, "--name", name, "--listen", "0.0.0.0:4800", *flags)
                 for name, machine in machines.items()]
        self.wait("both are ready", lambda: all("ready: " in node.output() for node in cured))
        self.assertFalse(any("loopback" in node.output() for node in cured))

    def test_a_name_below_localhost_needs_tls_unless_it_resolves_to_loopback(self) -> None:
        machine = Machine(self.network)
        self.network.names.records["a.localhost"] = machine.address
        flags = ("--name", "a", "--voters", "a=a.localhost:4800")
        exposed = self.node(machine, *flags)
        self.assertEqual(exposed.process.wait(PATIENCE), 64)
        self.assertIn("is not known to be a loopback address", exposed.output())
        machine.hosts.write_text("127.0.0.1 a.localhost\n")
        local = self.node(machine, *flags)
        self.wait("it is ready", lambda: "ready: " in local.output())


if __name__ == "__main__":
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    isolate()
    build = Path(sys.argv[1]).resolve()
    os.environ["PATH"] = f"{build}/tools:{build}/examples:{os.environ['PATH']}"
    with tempfile.TemporaryDirectory() as folder:
        NetworkTest.network = Network(Path(folder))
        unittest.main(argv=[sys.argv[0], *sys.argv[2:]], warnings="ignore")

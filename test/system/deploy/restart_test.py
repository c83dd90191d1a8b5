"""Runs the manifests and restart.sh on Kubernetes' own API server and controller manager.

Usage: restart_test.py [TEST...]   with etcd, kube-apiserver, kube-controller-manager and kubectl in PATH.
There is no node, so the tests say when a pod is ready.
"""

import contextlib
import json
import os
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

import yaml
from kubelet import MANIFESTS, ROOT
from network import isolate, run

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat"))
from processes import PATIENCE, start, wait_until

VOTERS = ("paxtor-0", "paxtor-1", "paxtor-2")
MANIFEST = (MANIFESTS / "voters.yaml").read_text()


def kubectl(*arguments: str, text: str = "") -> str:
    return subprocess.run(["kubectl", *arguments], input=text, stdout=subprocess.PIPE, text=True, check=True).stdout


def succeeds(*arguments: str) -> bool:
    return subprocess.run(["kubectl", *arguments], capture_output=True, check=False).returncode == 0


def start_control_plane(cleanup: contextlib.ExitStack, folder: Path) -> None:
    """The ports are fixed, because the test has a network namespace of its own."""
    server = "https://127.0.0.1:6443"
    subprocess.run(["openssl", "genrsa", "-out", folder / "key"], capture_output=True, check=True)
    (folder / "tokens").write_text("test,admin,1,system:masters\n")
    (folder / "config").write_text(json.dumps({
        "current-context": "c",
        "contexts": [{"name": "c", "context": {"cluster": "c", "user": "c", "namespace": "paxtor"}}],
        "clusters": [{"name": "c", "cluster": {"server": server, "insecure-skip-tls-verify": True}}],
        "users": [{"name": "c", "user": {"token": "test"}}]}))
    os.environ.update(KUBECONFIG=str(folder / "config"), HOME=str(folder))

    def serve(command: str) -> None:
        start(cleanup, command.split(), cwd=folder, stderr=subprocess.DEVNULL)

    serve("etcd --unsafe-no-fsync")
    serve("kube-apiserver --etcd-servers http://127.0.0.1:2379 --bind-address 127.0.0.1 --advertise-address 127.0.0.1"
          " --endpoint-reconciler-type none --cert-dir tls --token-auth-file tokens --service-account-key-file key"
          f" --service-account-signing-key-file key --service-account-issuer {server}"
          " --service-cluster-ip-range 10.0.0.0/24 --disable-admission-plugins ServiceAccount")
    wait_until("the API server answers", lambda: succeeds("create", "namespace", "paxtor"))
    serve("kube-controller-manager --kubeconfig config --secure-port 0 --leader-elect=false"
          " --controllers statefulset,deployment,replicaset,disruption")


def selector(application: str) -> str:
    return f"--selector=app.kubernetes.io/name={application}"


def uids(application: str = "paxtor") -> dict[str, str]:
    pods = json.loads(kubectl("get", "pods", selector(application), "-o", "json"))["items"]
    return {pod["metadata"]["name"]: pod["metadata"]["uid"] for pod in pods}


def set_ready(pod: str, ready: bool = True) -> None:
    status = {"status": {"phase": "Running", "conditions": [{"type": "Ready", "status": str(ready)}]}}
    wait_until(f"{pod} exists", lambda: succeeds("patch", "pod", pod, "--subresource", "status", "-p",
                                                 json.dumps(status)))


def await_status(kind: str, field: str, value: object, name: str = "paxtor") -> None:
    kubectl("wait", f"{kind}/{name}", f"--for=jsonpath={{.status.{field}}}={value}", f"--timeout={PATIENCE}s")


class RestartTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cleanup = self.enterContext(contextlib.ExitStack())
        kubectl("apply", "-f", "-", text=MANIFEST)
        for pod in VOTERS:
            set_ready(pod)
        await_status("pdb", "currentHealthy", 3)
        self.before = uids()

    def replaced(self) -> list[str]:
        now = uids()
        return [pod for pod in VOTERS if now.get(pod) != self.before[pod]]

    def restart(self, patience: int) -> subprocess.Popen[str]:
        return start(self.cleanup, [str(MANIFESTS / "restart.sh"), str(patience), "0"], stderr=subprocess.STDOUT)

    def test_a_rollout_stops_no_voter(self) -> None:
        set_ready("paxtor-0", False)
        kubectl("rollout", "restart", "statefulset/paxtor")
        generation = kubectl("get", "statefulset/paxtor", "-o", "jsonpath={.metadata.generation}")
        await_status("statefulset", "observedGeneration", generation)
        self.assertEqual(self.replaced(), [])

    def test_the_script_begins_with_the_voter_that_is_down_and_waits_for_each(self) -> None:
        set_ready("paxtor-1", False)
        kubectl("set", "image", "statefulset/paxtor", "paxtor=next")
        script = self.restart(PATIENCE)
        order = ["paxtor-1", "paxtor-0", "paxtor-2"]
        for done, pod in enumerate(order, 1):
            wait_until(f"{pod} is replaced", lambda pod=pod: pod in self.replaced())
            self.assertEqual(self.replaced(), sorted(order[:done]))
            set_ready(pod)
        self.assertEqual(script.wait(PATIENCE), 0)
        self.assertEqual(kubectl("get", "pods", selector("paxtor"), "-o", "jsonpath={..image}"), "next next next")

    def test_the_script_outwaits_the_cache_of_coredns_after_each_voter(self) -> None:
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        # It ends the script at its first long wait.
        (folder / "sleep").write_text(f'#!/bin/sh\n[ "$1" -le 30 ] || exit 42\nexec {shutil.which("sleep")} "$1"\n')
        (folder / "sleep").chmod(0o755)
        script = start(self.cleanup, ["env", f"PATH={folder}:{os.environ['PATH']}", str(MANIFESTS / "restart.sh")])
        wait_until("paxtor-0 is replaced", self.replaced)
        set_ready("paxtor-0")
        self.assertEqual((script.wait(PATIENCE), self.replaced()), (42, ["paxtor-0"]))

    def test_the_script_ends_at_a_voter_that_does_not_come_back(self) -> None:
        script = self.restart(3)
        self.assertIn("the new paxtor-0 is not ready", script.communicate(timeout=PATIENCE)[0])
        self.assertEqual((script.returncode, self.replaced()), (1, ["paxtor-0"]))

    def test_the_script_stops_no_voter_while_another_has_failed_meanwhile(self) -> None:
        script = self.restart(10)
        wait_until("paxtor-0 is replaced", self.replaced)
        set_ready("paxtor-2", False)
        await_status("pdb", "currentHealthy", 1)
        set_ready("paxtor-0")
        self.assertRegex(script.communicate(timeout=PATIENCE)[0], "paxtor-1 cannot be evicted.*disruption budget")
        self.assertEqual((script.returncode, self.replaced()), (1, ["paxtor-0"]))

    def test_the_manifest_applies_to_voters_with_rolling_updates(self) -> None:
        objects = list(yaml.safe_load_all(MANIFEST))
        del objects[-1]["spec"]["updateStrategy"]
        kubectl("apply", "-f", "-", text=yaml.safe_dump_all(objects))
        strategy = ("get", "statefulset/paxtor", "-o", "jsonpath={.spec.updateStrategy}")
        self.assertIn('"partition":0', kubectl(*strategy))
        kubectl("apply", "-f", "-", text=MANIFEST)
        self.assertEqual(kubectl(*strategy), '{"type":"OnDelete"}')


class ApplicationTest(unittest.TestCase):
    """Nothing is cleaned up, so each test gives the sample another name."""

    def sample(self, name: str) -> str:
        return (MANIFESTS / "tickets.yaml").read_text().replace("name: tickets", f"name: {name}")

    def replicas(self, name: str) -> int:
        return int(kubectl("get", f"deployment/{name}", "-o", "jsonpath={.spec.replicas}"))

    def place(self, application: str, count: int, node: str) -> list[str]:
        """Does the scheduler's work, and returns the pods."""
        kubectl("apply", "-f", "-", text=json.dumps({"apiVersion": "v1", "kind": "Node", "metadata": {"name": node}}))
        wait_until(f"{application} has its pods", lambda: len(uids(application)) == count)
        pods = list(uids(application))
        for pod in pods:
            binding = {"apiVersion": "v1", "kind": "Binding", "metadata": {"name": pod}, "target": {"name": node}}
            kubectl("create", "--raw", f"/api/v1/namespaces/paxtor/pods/{pod}/binding", "-f", "-",
                    text=json.dumps(binding))
        return pods

    def drain(self, node: str) -> str:
        """Without a kubelet no pod ends. A dry run has each eviction judged, and does not wait for that."""
        return kubectl("drain", node, "--dry-run=server", f"--timeout={PATIENCE}s")

    def test_a_deploy_keeps_the_number_of_pods(self) -> None:
        kubectl("apply", "-f", "-", text=self.sample("scaled"))
        kubectl("scale", "deployment/scaled", "--replicas=8")
        kubectl("apply", "-f", "-", text=self.sample("scaled").replace("/tickets:", "/next:"))
        self.assertEqual(self.replicas("scaled"), 8)

    def test_the_manuals_commands_remove_replicas_and_keep_the_pods(self) -> None:
        sample = self.sample("tickets")
        deployment, budget = yaml.safe_load_all(sample.replace("/tickets:", "/old:"))
        deployment["spec"]["replicas"] = 2
        del budget["spec"]["unhealthyPodEvictionPolicy"]
        kubectl("apply", "-f", "-", text=yaml.safe_dump_all([deployment, budget]))
        kubectl("scale", "deployment/tickets", "--replicas=8")
        careless = kubectl("apply", "--dry-run=server", "-f", "-", "-o", "jsonpath={..spec.replicas}", text=sample)
        self.assertEqual(careless, "1")
        page = (ROOT / "docs/operate/kubernetes.md").read_text()
        script = re.search(r"### Remove replicas.*?```sh\n(.*?)```", page, re.DOTALL)[1]
        subprocess.run(["bash", "-ec", script], cwd=MANIFESTS, stdout=subprocess.DEVNULL, check=True)
        self.assertEqual(self.replicas("tickets"), 8)
        self.assertIn("/tickets:", kubectl("get", "deployment/tickets", "-o", "jsonpath={..image}"))
        self.assertEqual(kubectl("get", "pdb/tickets", "-o", "jsonpath={..unhealthyPodEvictionPolicy}"), "AlwaysAllow")

    def test_unready_pods_do_not_block_a_drain(self) -> None:
        kubectl("apply", "-f", "-", text=self.sample("unready"))
        kubectl("scale", "deployment/unready", "--replicas=3")
        pods = self.place("unready", 3, "worker")
        for pod in pods:
            set_ready(pod, False)
        await_status("pdb", "expectedPods", 3, "unready")
        said = self.drain("worker")
        self.assertEqual([pod for pod in pods if pod not in said], [])

    def test_the_operators_pod_does_not_block_a_drain(self) -> None:
        kubectl("apply", "-f", str(MANIFESTS / "operator.yaml"))
        self.assertEqual(self.place("paxtor-operator", 1, "office"), ["operator-0"])
        set_ready("operator-0")
        kubectl("rollout", "status", "statefulset/operator", f"--timeout={PATIENCE}s")
        self.assertIn("operator-0", self.drain("office"))


if __name__ == "__main__":
    isolate()
    run("ip link set lo up")
    with tempfile.TemporaryDirectory() as work, contextlib.ExitStack() as servers:
        start_control_plane(servers, Path(work))
        unittest.main(warnings="ignore")

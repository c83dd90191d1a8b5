"""Runs the pods of the shipped manifests on a `Network`, as far as Paxtor can tell the difference from a kubelet."""

import base64
import contextlib
import http.client
import os
import re
import subprocess
import tempfile
from pathlib import Path

import yaml
from network import Container, Machine, Network

ROOT = Path(__file__).resolve().parents[3]
MANIFESTS = ROOT / "tools/packaging/kubernetes"
OBJECTS = {(item["kind"], item["metadata"]["name"]): item
           for file in MANIFESTS.glob("*.yaml") for item in yaml.safe_load_all(file.read_text())}


def write_secret(storage: Path, secret: dict) -> None:
    """Creates or updates a Secret's volume. As the kubelet does, it switches all files with one symbolic link."""
    folder = storage / secret["metadata"]["name"]
    folder.mkdir(parents=True, exist_ok=True)
    version = Path(tempfile.mkdtemp(prefix="..", dir=folder))
    for name, content in secret["data"].items():
        (version / name).write_bytes(base64.b64decode(content))
        (version / name).chmod(0o440)
        with contextlib.suppress(FileExistsError):
            (folder / name).symlink_to(f"..data/{name}")
    (folder / "..next").symlink_to(version.name)
    (folder / "..next").replace(folder / "..data")


class Pod:
    """One pod of an object. `storage` has a folder for each Secret and each claim, which replaces its mount path."""

    def __init__(self, network: Network, storage: Path, owner: tuple[str, str], name: str) -> None:
        self.network, self.name = network, name
        self.owner = OBJECTS[owner]
        self.spec = self.owner["spec"]["template"]["spec"]
        (self.settings,) = self.spec["containers"]
        self.machine = Machine(network)
        secrets = {volume["name"]: volume["secret"]["secretName"] for volume in self.spec["volumes"]}
        self.mounts = {mount["mountPath"]: storage / secrets.get(mount["name"], f"{mount['name']}-{name}")
                       for mount in self.settings["volumeMounts"]}
        self.environment = {"PATH": os.environ["PATH"]}
        for source in self.settings["envFrom"]:
            for key, value in OBJECTS["ConfigMap", source["configMapRef"]["name"]]["data"].items():
                self.environment[key] = self.expand(value)
        fields = {"metadata.name": name, "status.podIP": self.machine.address}
        for variable in self.settings["env"]:
            value = variable.get("value") or fields[variable["valueFrom"]["fieldRef"]["fieldPath"]]
            self.environment[variable["name"]] = self.expand(value)
        argv = [self.expand(word) for word in self.settings["command"] + self.settings.get("args", [])]
        self.container = Container(self.machine, argv, self.environment)

    def expand(self, text: str) -> str:
        for path, folder in self.mounts.items():
            if text.startswith(path):
                text = str(folder) + text.removeprefix(path)
                break
        return re.sub(r"\$\((\w+)\)", lambda match: self.environment[match[1]], text)

    def publish(self) -> None:
        """Gives a StatefulSet's pod its name in the DNS."""
        service = OBJECTS["Service", self.owner["spec"]["serviceName"]]
        assert service["spec"]["publishNotReadyAddresses"]
        domain = f"{service['metadata']['name']}.{service['metadata']['namespace']}.svc.cluster.local"
        self.network.names.records[f"{self.name}.{domain}"] = self.machine.address

    def passes(self, probe: str) -> bool:
        get = self.settings[probe]["httpGet"]
        (port,) = (port["containerPort"] for port in self.settings["ports"] if port["name"] == get["port"])
        timeout = self.settings[probe]["timeoutSeconds"]
        connection = http.client.HTTPConnection(self.machine.address, port, timeout)
        with contextlib.suppress(OSError), contextlib.closing(connection):
            connection.request("GET", get["path"])
            return connection.getresponse().status == 200
        return False

    def exec(self, *argv: str) -> subprocess.Popen[str]:
        return subprocess.Popen(self.machine.command(list(argv)), env=self.environment, text=True,
                                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)

    def delete(self) -> int:
        """Returns the exit status, which must come within the grace period. The pod's address goes dead."""
        status = self.container.terminate(self.spec.get("terminationGracePeriodSeconds", 30))
        self.machine.unplug()
        return status

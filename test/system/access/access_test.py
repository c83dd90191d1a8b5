#!/usr/bin/env python3
"""Tests what other accounts of the machine can do, and the switches of a program.

Usage: access_test.py PAXTOR DURABLE_COUNTER [CLASS...]
"""

import contextlib
import os
import shlex
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat"))
from processes import PATIENCE, free_port, start, wait_until

ROOT, NODE, MEMBER, BY_PRIMARY_GROUP, STRANGER, NOBODY = 0, 4700, 4701, 4702, 4703, 65534
PASSWD = f"""node:x:{NODE}:{NODE}::/:/bin/false
member:x:{MEMBER}:{MEMBER}::/:/bin/false
primary:x:{BY_PRIMARY_GROUP}:{NODE}::/:/bin/false
stranger:x:{STRANGER}:{STRANGER}::/:/bin/false
"""


def as_account(uid: int) -> list[str]:
    return ["setpriv", f"--reuid={uid}", f"--regid={uid}", "--clear-groups"]


def after_mounts(script: str) -> list[str]:
    return ["unshare", "--mount", "sh", "-ec", script + '; exec "$@"', "sh"]


def run(*argv: str) -> subprocess.CompletedProcess[str]:
    return subprocess.run(argv, stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=PATIENCE, check=False)


class Case(unittest.TestCase):
    """Runs in an empty directory that all accounts can enter."""

    program: str
    example: str

    def setUp(self) -> None:
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.cleanup.enter_context(contextlib.chdir(self.cleanup.enter_context(tempfile.TemporaryDirectory())))
        Path().chmod(0o755)
        self.voters = f"a=127.0.0.1:{free_port(self.cleanup)}"

    def require(self, *wrapper: str) -> None:
        if os.geteuid() != 0 or run(*wrapper, self.program, "--version").returncode != 0:
            self.skipTest(f"needs root, and a program that runs under: {shlex.join(wrapper)}")

    def assert_fails(self, result: subprocess.CompletedProcess[str], text: str) -> None:
        self.assertIn(text, result.stderr)
        self.assertNotEqual(result.returncode, 0)


class Accounts(Case):
    def setUp(self) -> None:
        super().setUp()
        self.http = f"127.0.0.1:{free_port(self.cleanup)}"
        Path("passwd").write_text(PASSWD)
        Path("group").write_text(f"node:x:{NODE}:member\n")
        for name in ("passwd", "group"):
            Path(name).chmod(0o644)
        self.as_node = after_mounts("mount --bind passwd /etc/passwd; mount --bind group /etc/group") + as_account(NODE)
        self.require(*self.as_node)

    def start_node(self, wrapper: list[str], name: str, *flags: str) -> subprocess.Popen[str]:
        with Path(f"{name}.log").open("w") as log:
            return start(self.cleanup, [*wrapper, self.program, "node", "--name", name, "--voters", self.voters,
                                        "--memory", "--first-start", "--guardian", "off", *flags], stderr=log)

    def start_voter(self, wrapper: list[str], *flags: str) -> None:
        node = self.start_node(wrapper, "a", "--http", self.http, *flags)
        self.assertIn("ready:", node.stdout.readline(), Path("a.log").read_text())

    def command(self, uid: int, arguments: str, patience: str = "60s") -> subprocess.CompletedProcess[str]:
        return run(*as_account(uid), self.program, *arguments.split(), "--voters", self.voters,
                   "--join-timeout", patience)

    def get(self, uid: int, path: str) -> str:
        """Returns the body, and the status behind it."""
        return run(*as_account(uid), "curl", "-qsg", "--noproxy", "*", "-w", "%{http_code}",
                   f"http://{self.http}{path}").stdout

    def assert_admitted(self, uid: int) -> None:
        result = self.command(uid, f"put seen k{uid} {uid}")
        self.assertEqual(result.returncode, 0, result.stderr)
        self.assertIn(f'"value":{uid}', self.get(uid, "/api/v1/entries/seen"))

    def assert_refused(self, uid: int, callers_text: str, nodes_text: str) -> None:
        result = self.command(uid, "put seen k 1", "3s")
        self.assert_fails(result, callers_text)
        self.assertNotIn("force-new-cluster", result.stderr)
        wait_until("the node logs it", lambda: nodes_text in Path("a.log").read_text())
        for path in ("/", "/api/v1/entries/seen", "/api/v1/events"):
            self.assertRegex(self.get(uid, path), f"(?s){nodes_text}.*403$")
        for path in ("/metrics", "/livez", "/readyz"):
            self.assertEqual(self.get(uid, path)[-3:], "200", path)

    def test_root_the_own_account_and_its_group_get_in(self) -> None:
        self.start_voter(self.as_node)
        for uid in (ROOT, NODE, MEMBER, BY_PRIMARY_GROUP):
            self.assert_admitted(uid)
        for uid in (STRANGER, NOBODY):
            self.assert_refused(uid, "admits only its own account", "runs as uid")
        Path("group").write_text(f"node:x:{NODE}:stranger\n")
        wait_until("the new member gets in", lambda: self.get(STRANGER, "/").endswith("200"))
        self.assert_refused(MEMBER, "admits only its own account", "runs as uid")

    def test_an_account_that_leaves_the_group_loses_its_connections(self) -> None:
        Path("group").write_text(f"node:x:{NODE}:member,stranger\n")
        self.start_voter(self.as_node)
        streams, holders = {}, {}
        for uid in (MEMBER, STRANGER):
            streams[uid] = start(self.cleanup, [*as_account(uid), "curl", "-qsNi", "--noproxy", "*", "-H",
                                                "Accept: text/event-stream", f"http://{self.http}/api/v1/events"])
            self.assertIn("200", streams[uid].stdout.readline())
            holders[uid] = start(self.cleanup, [*as_account(uid), self.program, "lock", "--voters", self.voters,
                                                f"k{uid}", "--", "sh", "-c", "echo held; exec cat"])
            self.assertEqual(holders[uid].stdout.readline(), "held\n")
        # Without its truncation, a reader never sees an empty file.
        with Path("group").open("r+") as group:
            group.write(f"node:x:{NODE}:member,somebody\n")
        streams[STRANGER].communicate(timeout=PATIENCE)
        self.assertNotEqual(holders[STRANGER].wait(PATIENCE), 0)
        self.assertIn("ending a link whose account is no longer admitted", Path("a.log").read_text())
        self.assertNotIn(f"runs as uid {MEMBER}", Path("a.log").read_text())
        self.assertEqual((streams[MEMBER].poll(), holders[MEMBER].poll()), (None, None))

    def test_insecure_admits_all(self) -> None:
        self.start_voter(self.as_node, "--insecure")
        self.assert_admitted(STRANGER)

    def test_nobody_may_run_a_node(self) -> None:
        self.start_voter(as_account(NOBODY))
        self.assert_admitted(NOBODY)

    def test_a_user_namespace_does_not_take_unmapped_accounts_for_its_own(self) -> None:
        # There, all other accounts have the id of nobody too.
        wrapper = ["unshare", f"--map-user={NOBODY}", f"--map-group={NOBODY}"]
        self.require(*wrapper)
        self.start_voter(wrapper)
        self.assert_refused(STRANGER, "cannot tell which account calls it", "the kernel does not name")

    def test_a_rootless_container_admits_its_user(self) -> None:
        wrapper = [*as_account(NODE), "unshare", "--map-root-user"]
        self.require(*wrapper)
        self.start_voter(wrapper)
        self.assert_admitted(NODE)
        self.assert_refused(STRANGER, "cannot tell which account calls it", "the kernel does not name")

    def test_a_voter_does_not_link_to_another_account_on_a_voters_port(self) -> None:
        self.voters += f",b=127.0.0.1:{free_port(self.cleanup)}"
        self.start_node(as_account(STRANGER), "b", "--insecure")
        node = self.start_node(self.as_node, "a", "--join-timeout", "10s")
        self.assertNotEqual(node.wait(PATIENCE), 0)
        self.assertRegex(Path("a.log").read_text(), rf"no link to b \(127\S+ runs as uid {STRANGER}")


class Keys(Case):
    def setUp(self) -> None:
        super().setUp()
        self.require(*as_account(STRANGER))
        self.assertEqual(run(self.program, "certs", "authority", "--voters", self.voters).returncode, 0)
        Path("open").mkdir()
        Path("open").chmod(0o755)
        self.key = Path("open/node.key")
        self.key.write_bytes(Path("certs/a/node.key").read_bytes())
        self.key.chmod(0o644)
        if run(*as_account(STRANGER), "cat", str(self.key.resolve())).returncode != 0:
            self.skipTest("needs a temporary directory that all accounts can enter")

    def check(self, *wrapper: str) -> subprocess.CompletedProcess[str]:
        return run(*wrapper, self.program, "certs", "check", "certs/a", "--tls-key", str(self.key))

    def test_a_key_that_all_can_read_is_refused(self) -> None:
        self.assert_fails(self.check(), "can read the key open/node.key: run 'chmod o-r'")
        self.assert_fails(run(self.program, "node", "--config", "certs/a/paxtor.json", "--memory",
                              "--tls-key", str(self.key)), "can read the key")

    def test_a_group_may_read_it(self) -> None:
        self.key.chmod(0o440)
        self.assertEqual(self.check().returncode, 0)

    def test_a_closed_directory_protects_it(self) -> None:
        Path().chmod(0o700)
        self.assertEqual(self.check().returncode, 0)

    def test_a_containers_secret_is_accepted(self) -> None:
        secret = "mount -t tmpfs secret open; install -m 644 certs/a/node.key open"
        self.require(*after_mounts(secret))
        self.assert_fails(self.check(*after_mounts(secret)), "can read the key")
        self.assertEqual(self.check(*after_mounts(secret + "; mount -o remount,ro open")).returncode, 0)


class Switches(Case):
    def run_example(self, *flags: str) -> subprocess.CompletedProcess[str]:
        return run(self.example, "--paxtor.name=a", f"--paxtor.voters={self.voters}",
                   f"--paxtor.listen={self.voters.removeprefix('a=')}", *flags)

    def test_a_switch_takes_a_value(self) -> None:
        self.assert_fails(self.run_example("--paxtor.memory=off"), "data-dir is missing")
        self.assert_fails(self.run_example("--paxtor.insecure=perhaps"), "paxtor.insecure: want true or false")
        for on in ("--paxtor.require-operator", "--paxtor.require-operator=on"):
            self.assert_fails(self.run_example("--paxtor.memory", on), "needs TLS")
        node = start(self.cleanup, [self.example, "--paxtor.alone=on", "--paxtor.memory", "--paxtor.guardian=off",
                                    "--paxtor.require-operator=off"])
        self.assertEqual(node.stdout.readline(), "visit 1\n")

    def test_no_empty_value_and_no_off_turns_a_switch_on(self) -> None:
        for switch in ("insecure", "memory", "first-start", "http-calls"):
            self.assert_fails(self.run_example(f"--paxtor.{switch}="), f"--paxtor.{switch}=")
        # CAF 0.17 misses the value, and CAF 1.x takes it.
        self.assertRegex(self.run_example("--paxtor.memory", "off").stderr, "--paxtor.memory|data-dir is missing")


if __name__ == "__main__":
    Case.program, Case.example = (str(Path(path).resolve()) for path in sys.argv[1:3])
    unittest.main(argv=[sys.argv[0], *sys.argv[3:]])

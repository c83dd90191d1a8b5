#!/usr/bin/env python3
"""Tests `paxtor certs`, renewals, revocations and operators' rights.

Usage: certs_test.py PAXTOR [CLASS...]
"""

import base64
import contextlib
import http.client
import json
import os
import re
import shlex
import shutil
import socket
import ssl
import subprocess
import sys
import tempfile
import time
import unittest
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat"))
from processes import PATIENCE, free_port, start, wait_until

NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes"
ANY_CLIENT = "subjectAltName=URI:paxtor://paxtor/*"


def read(path: str) -> str:
    return Path(path).read_text()


def write(path: str, content: str | bytes) -> str:
    """Replaces the file atomically, and returns its path."""
    Path("new").write_bytes(content.encode() if isinstance(content, str) else content)
    Path("new").replace(path)
    return path


def openssl(arguments: str) -> str:
    return subprocess.run(["openssl", *shlex.split(arguments)], capture_output=True, text=True, check=True).stdout


def sign(name: str, extensions: str = ANY_CLIENT, by: str = "certs/ca", days: int = 30, key: str = "") -> str:
    """Makes NAME.pem with the program openssl, for `key` or for a new NAME.key."""
    openssl(f"req -new {f'-key {key}' if key else f'{NEW_KEY} -keyout {name}.key'} -subj /CN={name} -out {name}.csr")
    validity = f"-days {days}"
    # Where openssl has this option, it refuses an end that comes before the start.
    if days < 0 and "not_before" in openssl("list -options x509"):
        validity = "-not_before 20200101000000Z -not_after 20200102000000Z"
    openssl(f"x509 -req -in {name}.csr -CA {by}.pem -CAkey {by}.key {validity} -out {name}.pem "
            f"-extfile {write('extensions', extensions)}")
    return f"{name}.pem"


def make_root(name: str, days: int = 30) -> str:
    openssl(f"req -x509 {NEW_KEY} -days {days} -subj /CN={name} -keyout {name}.key -out {name}.pem")
    return f"{name}.pem"


def make_list(*folders: str, day: int = 1, number: int | None = None) -> str:
    """A list of certs/ca that revokes these folders. Without a number, it is like one of Paxtor 0.2.0."""
    serials = [openssl(f"x509 -noout -serial -in {folder}/node.pem").strip().split("=")[1] for folder in folders]
    write("index", "".join(f"R\t490101000000Z\t200101000000Z\t{serial}\tunknown\t/CN=x\n" for serial in serials))
    numbering = "" if number is None else f"crlnumber={write('number', f'{number:02x}')}"
    write("ca.cnf", f"[ca]\ndefault_ca=it\n[it]\ndatabase=index\ndefault_md=sha256\n{numbering}\n")
    return openssl("ca -gencrl -config ca.cnf -cert certs/ca.pem -keyfile certs/ca.key -crldays 9 "
                   f"-crl_lastupdate 202001{day:02}000000Z")


class Case(unittest.TestCase):
    """Runs in an empty directory, with an authority for the voters in `voter_names`."""

    program: str
    http: int  # The HTTPS port of voter a, if it has one.
    voter_names = "a"

    def setUp(self) -> None:
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.cleanup.enter_context(contextlib.chdir(self.cleanup.enter_context(tempfile.TemporaryDirectory())))
        self.voters = ",".join(f"{name}=127.0.0.1:{free_port(self.cleanup)}" for name in self.voter_names)
        self.ok(f"certs authority --voters {self.voters}")
        self.ok("certs issue client jobs")
        self.ok("certs issue operator alice")

    def paxtor(self, arguments: str) -> subprocess.CompletedProcess[str]:
        return subprocess.run([self.program, *shlex.split(arguments)], stdin=subprocess.DEVNULL, capture_output=True,
                              text=True, timeout=2 * PATIENCE, check=False)

    def ok(self, arguments: str) -> str:
        result = self.paxtor(arguments)
        self.assertEqual(result.returncode, 0, f"{arguments}: {result.stderr}")
        self.assertNotIn(r"\x0a", result.stdout)
        return result.stdout

    def fails(self, arguments: str, status: int, text: str) -> None:
        result = self.paxtor(arguments)
        self.assertIn(text, result.stderr, arguments)
        self.assertNotRegex(result.stderr, r"error:[0-9A-F]{8}|Enter PEM")
        self.assertEqual(result.returncode, status, f"{arguments}: {result.stderr}")

    def background(self, name: str, arguments: str) -> subprocess.Popen[str]:
        """Its stderr goes to NAME.log, and its stdin stays open."""
        with Path(f"{name}.log").open("w") as log:
            return start(self.cleanup, [self.program, *shlex.split(arguments)], stderr=log)

    def start_voters(self, flags: dict[str, str]) -> None:
        nodes = {name: self.background(name, f"node --config certs/{name}/paxtor.json --memory --first-start "
                                             f"--guardian off {more}") for name, more in flags.items()}
        for name, node in nodes.items():
            self.assertIn("ready:", node.stdout.readline(), read(f"{name}.log"))

    def hold(self, name: str) -> subprocess.Popen[str]:
        """Holds the lock NAME with the files in that folder, until its stdin is closed."""
        holder = self.background(name, f"lock --config {name}/paxtor.json --guardian off --log-level warn {name} -- "
                                       "sh -c 'echo in; cat'")
        self.assertEqual(holder.stdout.readline(), "in\n", read(f"{name}.log"))
        return holder

    def await_log(self, name: str, text: str, count: int = 1) -> None:
        wait_until(f"{name} logs '{text}'", lambda: read(f"{name}.log").count(text) >= count)

    def https(self, name: str, path: str, method: str = "GET") -> http.client.HTTPResponse:
        context = ssl.create_default_context(cafile=f"{name}/ca.pem")
        context.load_cert_chain(f"{name}/node.pem", f"{name}/node.key")
        connection = http.client.HTTPSConnection("127.0.0.1", self.http, timeout=PATIENCE, context=context)
        self.cleanup.callback(connection.close)
        connection.request(method, path, headers={"Content-Type": "application/json"})
        return self.cleanup.enter_context(connection.getresponse())

    def await_refused_metric(self, value: int, folder: str = "alice") -> None:
        line = f"\npaxtor_certificate_renewal_refused {value}\n".encode()
        wait_until(f"the metric is {value}", lambda: line in self.https(folder, "/metrics").read())


class Authority(Case):
    def test_names_usages_and_modes(self) -> None:
        self.ok("certs issue host shop --address a.example.com,10.1.2.3")
        for name, server in (("a", True), ("shop", True), ("jobs", False), ("alice", False)):
            verify = f"verify -x509_strict -CAfile certs/ca.pem -CRLfile certs/crl.pem -crl_check certs/{name}/node.pem"
            openssl(verify.replace("verify", "verify -purpose sslclient"))
            self.assertIn(f"SSL server : {'Yes' if server else 'No'}",
                          openssl(f"x509 -noout -purpose -in certs/{name}/node.pem"))
            self.assertEqual(Path(f"certs/{name}/node.key").stat().st_mode & 0o777, 0o600)
            self.assertTrue(json.loads(read(f"certs/{name}/paxtor.json"))["require_operator"])
            report = json.loads(self.ok(f"certs check certs/{name} --json"))
            self.assertEqual((report["operator"], report["warnings"]), ("alice" if name == "alice" else None, []))
        self.assertEqual([Path(path).stat().st_mode & 0o777 for path in ("certs", "certs/ca.key")], [0o700, 0o600])
        openssl("verify -CAfile certs/ca.pem -verify_hostname a.example.com -verify_ip 10.1.2.3 certs/shop/node.pem")
        # A host on the machine of voter a is not that voter.
        self.fails("certs check certs/shop --name a", 1, "does not have this node's name, 'a'")

    def test_a_cluster_name_that_is_no_host_name(self) -> None:
        def names_of_new(client: str) -> list[str]:
            self.ok(f"certs issue client {client} --dir eu")
            return json.loads(self.ok(f"certs check eu/{client} --json"))["names"]

        self.ok(f"certs authority --dir eu --cluster 'eu west' --voters {self.voters}")
        self.ok("certs check eu/a")
        self.assertEqual(names_of_new("x"), ["paxtor-client:eu%20west/x", "paxtor:eu%20west/*"])
        # An authority of 0.2.0 has issued malformed URIs. Its new certificates have none.
        write("eu/issued.pem", read(sign("old", "subjectAltName=URI:paxtor://eu west/*", by="eu/ca")))
        self.assertEqual(names_of_new("y"), ["paxtor-client:eu%20west/y", "paxtor:eu%20west/*"])

    def test_no_key_is_overwritten(self) -> None:
        keys = {path: path.read_text() for path in Path("certs").rglob("*.key")}
        self.fails(f"certs authority --voters {self.voters}", 1, "ca.key exists")
        self.fails("certs issue client fresh jobs", 1, "'jobs' already has a certificate")
        self.fails("certs renew --new-key", 64, "need the names")
        self.fails("certs renew ''", 64, "the name is empty")
        self.fails("certs renew jobs nobody", 64, "'nobody' has no certificate")
        self.fails("certs issue client ../up", 64, "cannot name a certificate")
        self.fails("certs issue client ca.key", 64, "looks like a file")
        self.fails("certs issue admin bob", 64, "operator")
        self.fails("certs issue client bob --days 0", 64, "from 1 to 36500")
        self.fails("certs issue host bob --address https://x", 64, "--address")
        self.fails("certs list --dir elsewhere", 69, "there is no authority in elsewhere")
        before = read("certs/a/node.pem")
        self.ok("certs renew --authority")
        self.assertNotEqual(read("certs/a/node.pem"), before)
        self.assertEqual({path: path.read_text() for path in Path("certs").rglob("*.key")}, keys)
        self.ok("certs check certs/a")
        self.ok(f"certs check certs/a --tls-certificate {write('before.pem', before)}")

    def test_revoke(self) -> None:
        shutil.copytree("certs/jobs", "first")
        self.ok("certs renew jobs")
        self.ok("certs renew jobs --new-key")
        self.assertIn("list: 2.", self.ok("certs revoke jobs --old-keys"))
        self.fails("certs check first --tls-crl certs/crl.pem", 1, "is revoked")
        self.ok("certs check certs/jobs")
        self.assertIn("list: 1.", self.ok("certs revoke certs/jobs/"))
        self.fails("certs check certs/jobs", 1, "is revoked")
        self.assertNotIn("jobs", self.ok("certs renew"))
        self.fails("certs renew jobs", 1, "add --new-key")
        self.ok("certs renew jobs --new-key")
        self.ok("certs check certs/jobs")
        self.fails("certs check first --tls-crl certs/crl.pem", 1, "is revoked")
        self.assertRegex(openssl("crl -in certs/crl.pem -noout -text"),
                         r"Authority Key Identifier: *\n.*\n.*CRL Number: *\n *3\n")
        write("certs/crl.pem", make_list("first"))
        self.ok("certs revoke alice")
        self.assertEqual(openssl("crl -in certs/crl.pem -noout -crlnumber"), "crlNumber=0x01\n")
        self.fails("certs check first --tls-crl certs/crl.pem", 1, "is revoked")

    def test_new_names_are_synced(self) -> None:
        def calls(arguments: str) -> str:
            subprocess.run(["strace", "-fy", "-o", "trace", "-e", "trace=/^(fsync|rename|mkdir)", self.program,
                            *shlex.split(arguments)], capture_output=True, timeout=PATIENCE, check=False)
            return read("trace").replace(str(Path.cwd()), ".")

        self.assertRegex(calls("certs revoke jobs"), r'"certs/crl.pem".*\n.*fsync\(\d+<./certs>')
        self.assertRegex(calls("certs issue client new"), r'"certs/new", 0755.*\n.*fsync\(\d+<./certs>')
        trace = calls(f"node --name n --voters {self.voters} --data-dir data/n/ --guardian off --join-timeout 100ms")
        self.assertRegex(trace, r'"data", 0777.*\n.*fsync\(\d+<.>')
        self.assertRegex(trace, r'"data/n", 0700.*\n.*fsync\(\d+<./data>')


class WrongFiles(Case):
    def test_each_is_named(self) -> None:
        pem, key = "certs/a/node.pem", "certs/a/node.key"

        def made(arguments: str, name: str) -> str:
            openssl(f"{arguments} -out {name}")
            return name

        voter = "subjectAltName=URI:paxtor://paxtor/a"
        make_root("other")
        self.ok(f"certs authority --dir second --voters {self.voters}")
        os.mkfifo("pipe")
        for flags, text in (
            (f"--tls-key {made(f'pkcs8 -topk8 -in {key} -passout pass:secret', 'k1')}", "is encrypted"),
            (f"--tls-key {made(f'ec -aes128 -in {key} -passout pass:secret', 'k2')}", "is encrypted"),
            (f"--tls-key {made(f'pkey -in {key} -outform der', 'k3')}", "private key in DER"),
            (f"--tls-key {made(f'pkey -in {key} -pubout', 'k4')}", "holds a public key, but no private key"),
            ("--tls-key certs/jobs/node.key", "does not belong to"),
            (f"--tls-key {pem} --tls-certificate {key}", "are swapped"),
            (f"--tls-certificate {made(f'x509 -in {pem} -outform der', 'c1')}", "certificate in DER"),
            (f"--tls-certificate {made(f'pkcs12 -export -in {pem} -inkey {key} -passout pass:', 'c2')}", "PKCS#12"),
            (f"--tls-certificate {made(f'req -new -key {key} -subj /CN=a', 'c3')}", "signing request"),
            (f"--tls-certificate {made(f'crl2pkcs7 -nocrl -certfile {pem}', 'c4')}", "PKCS#7"),
            (f"--tls-certificate {write('c5', read(pem)[:300])}", "is cut off"),
            (f"--tls-certificate {write('c6', read(pem) + read(pem)[:300])}", "is cut off"),
            (f"--tls-certificate {write('c7', read(pem).replace(chr(10), ' '))}", "lines are damaged"),
            (f"--tls-certificate {write('c8', read(pem).encode('utf-16'))}", "UTF-16"),
            (f"--tls-certificate {write('c9', base64.b64encode(read(pem).encode()))}", "base64"),
            (f"--tls-certificate {write('c10', read('certs/ca.pem') + read(pem))}", "wrong order"),
            (f"--tls-certificate {write('c11', '<html>')}", "is not a PEM file"),
            (f"--tls-certificate {write('c12', '')}", "is empty"),
            ("--tls-certificate certs", "is a directory"),
            ("--tls-certificate pipe", "is not a regular file"),
            ("--tls-certificate gone", "No such file"),
            (f"--tls-certificate {sign('old', voter, days=-1, key=key)}", "has expired on"),
            (f"--tls-certificate {sign('foreign', voter, by='other', key=key)}", "its issuer is 'other'"),
            (f"--tls-certificate {sign('nameless', key=key)}", "does not have this node's name"),
            (f"--tls-certificate {sign('s', voter + chr(10) + 'extendedKeyUsage=serverAuth', key=key)} "
             f"--voters {self.voters},b=127.0.0.1:1", "lacks the usage clientAuth"),
            (f"--tls-certificate {sign('c', voter + chr(10) + 'extendedKeyUsage=clientAuth', key=key)}",
             "lacks the usage serverAuth"),
            ("--tls-ca certs/ca.key", "holds a private key, but no certificate"),
            (f"--tls-ca {pem}", "not of an authority"),
            ("--tls-crl certs/ca.pem", "but no revocation list"),
            ("--tls-crl second/crl.pem", "which is no authority in"),
        ):
            with self.subTest(flags):
                self.fails(f"certs check certs/a {flags}", 1, text)
        for option in ("certificate", "key", "ca", "crl"):
            self.fails(f"node --config certs/a/paxtor.json --tls-{option} pipe", 69, "pipe is not a regular file")
        self.fails("status --config certs/a/paxtor.json --tls-key k1", 69, "is encrypted")
        self.fails("node --config certs/a/paxtor.json --tls-certificate old.pem", 69, "has expired on")
        self.fails("status --config certs/a/paxtor.json --tls-certificate foreign.pem --join-timeout 100ms", 69,
                   "its issuer is 'other'")
        self.fails(f"node --name a --voters {self.voters} --require-operator", 64, "needs TLS")

    def test_untidy_files_are_read(self) -> None:
        both = read("certs/a/node.key") + read("certs/a/node.pem")
        for text in (both, both.replace("\n", "\r\n"), "\ufeff" + both, both.replace("\n", " \n\n    "),
                     "Bag Attributes\n" + both.replace("-----\n-----BEGIN", "----------BEGIN").rstrip()):
            with self.subTest(text):
                self.ok(f"certs check certs/a --tls-certificate {write('both', text)} --tls-key both")
        openssl("crl -in certs/crl.pem -outform der -out crl.der")
        self.ok("certs check certs/a --tls-crl crl.der")

    def test_intermediate_authority_and_a_command_with_a_voters_certificate(self) -> None:
        make_root("root")
        sign("middle", "basicConstraints=CA:TRUE", by="root", days=5)
        sign("a", "subjectAltName=DNS:A.EXAMPLE.COM,IP:127.0.0.1", by="middle")
        files = f"--voters {self.voters} --tls-certificate a.pem --tls-key a.key --tls-ca"
        self.assertIn("the authority 'middle' of the certificate a.pem expires",
                      self.ok(f"certs check {files} middle.pem"))
        self.fails(f"certs check {files} root.pem", 1, "lacks an intermediate certificate")
        node = self.background("a", f"node --name a --memory --first-start {files} middle.pem")
        self.assertIn("ready:", node.stdout.readline())
        self.assertRegex(self.ok(f"status {files} middle.pem"), "expires in [45] days: renew it")
        self.await_log("a", "the authority 'middle'")


class Renewal(Case):
    def setUp(self) -> None:
        super().setUp()
        self.http = free_port(self.cleanup)
        self.start_voters({"a": f"--http 127.0.0.1:{self.http}"})
        for name in ("jobs", "alice"):
            shutil.copytree(f"certs/{name}", name)

    def test_a_bad_renewal_replaces_nothing(self) -> None:
        pem, key = "certs/a/node.pem", "certs/a/node.key"
        voter = "subjectAltName=URI:paxtor://paxtor/a"
        make_root("other")
        for path, content, text in (
            (key, openssl(f"pkcs8 -topk8 -in {key} -passout pass:secret"), "is encrypted"),
            (pem, read(sign("old", voter, days=-1, key=key)), "has expired on"),
            (pem, read(sign("nameless", key=key)), "does not have this node's name"),
            (pem, read(sign("foreign", voter, by="other", key=key)), "its issuer is 'other'"),
        ):
            good = read(path)
            write(path, content)
            self.await_log("a", text)
            self.await_refused_metric(1)
            self.ok("status --config jobs/paxtor.json")
            write(path, good)
        self.ok("certs renew a --days 30")
        # 30 if the node reads it within the second in which it was signed.
        wait_until("a reloads it", lambda: re.search("was reloaded: it is valid for (29|30) days", read("a.log")))
        self.await_refused_metric(0)

    def test_a_revocation_ends_links_and_streams(self) -> None:
        revoked, other = self.hold("jobs"), self.hold("alice")
        stream = self.https("jobs", "/api/v1/events")
        self.ok("certs revoke jobs")
        self.assertEqual(revoked.wait(PATIENCE), 76)
        self.assertRegex(read("jobs.log"), "lost the lock .* certificate revoked")
        self.assertNotIn("force-new-cluster", read("jobs.log"))
        with contextlib.suppress(http.client.IncompleteRead):
            stream.read()
        self.fails("status --config jobs/paxtor.json --join-timeout 2s", 69, "certificate revoked")
        with self.assertRaises((ssl.SSLError, ConnectionError)):
            self.https("jobs", "/metrics")
        other.stdin.close()
        self.assertEqual(other.wait(PATIENCE), 0)

    def test_a_new_authority_keeps_the_locks_of_those_who_follow(self) -> None:
        left_behind, follower = self.hold("jobs"), self.hold("alice")
        self.ok(f"certs authority --dir second --voters {self.voters}")
        self.ok("certs issue operator alice --dir second")
        folders = {"a": "certs/a", "alice": "alice"}
        for step, files in enumerate((("ca.pem",), ("node.key", "node.pem"), ("ca.pem", "crl.pem"))):
            reloads = {name: read(f"{name}.log").count("was reloaded") for name in folders}
            for name, folder in folders.items():
                for file in files:
                    write(f"{folder}/{file}", (read(f"{folder}/{file}") if step == 0 else "")
                          + read(f"second/{name}/{file}"))
            for name, count in reloads.items():
                self.await_log(name, "was reloaded", count + 1)
        self.assertEqual(left_behind.wait(PATIENCE), 76)
        self.assertIn('"state":"held"', self.ok("why alice --json --config alice/paxtor.json"))
        follower.stdin.close()
        self.assertEqual(follower.wait(PATIENCE), 0)


class Lists(Case):
    def setUp(self) -> None:
        super().setUp()
        self.http = free_port(self.cleanup)
        shutil.copytree("certs/jobs", "jobs")
        shutil.copytree("certs/a", "a")
        self.start()

    def start(self) -> None:
        self.node = self.background("a", "node --config a/paxtor.json --data-dir data --first-start --guardian off "
                                         f"--http 127.0.0.1:{self.http}")
        self.assertIn("ready:", self.node.stdout.readline(), read("a.log"))

    def restart(self) -> None:
        self.node.terminate()
        self.node.wait(PATIENCE)
        self.start()

    def deploy(self, crl: str) -> None:
        reloads = read("a.log").count("was reloaded")
        write("a/crl.pem", crl)
        self.await_log("a", "was reloaded", reloads + 1)

    def assert_refused(self) -> None:
        self.fails("status --config jobs/paxtor.json --join-timeout 2s", 69, "certificate revoked")
        with self.assertRaises((ssl.SSLError, ConnectionError)):
            self.https("jobs", "/metrics")

    def test_an_older_list_admits_nobody_also_after_a_restart(self) -> None:
        older = read("a/crl.pem")
        self.ok("certs revoke jobs")
        self.deploy(read("certs/crl.pem"))
        self.deploy(older)
        for _ in range(2):
            self.await_log("a", "older than one that this node has used")
            self.assert_refused()
            self.await_refused_metric(1, "certs/alice")
            self.restart()
        self.assertIn("older than", self.ok("certs check a --data-dir data"))
        self.deploy(read("certs/crl.pem"))
        self.await_refused_metric(0, "certs/alice")

    def test_only_a_newer_list_takes_a_revocation_back(self) -> None:
        for revoking, older, newer in (
            (make_list("jobs", day=2), make_list(day=2), make_list(day=3)),
            (make_list("jobs", day=3, number=5), make_list(day=4, number=4), make_list(day=3, number=6)),
        ):
            self.deploy(revoking)
            self.deploy(older)
            self.assert_refused()
            self.deploy(newer)
            self.ok("status --config jobs/paxtor.json")
        self.restart()
        self.ok("status --config jobs/paxtor.json")

    def test_the_list_of_another_authority_replaces_nothing(self) -> None:
        self.deploy(make_list("jobs"))
        self.ok(f"certs authority --dir second --voters {self.voters}")
        write("a/ca.pem", read("a/ca.pem") + read("second/ca.pem"))
        self.deploy(read("second/crl.pem"))
        self.await_log("a", "is missing, or older")
        self.assert_refused()


class Readers(Case):
    voter_names = "ab"
    refusal = "a reader's certificate cannot"

    def start(self) -> None:
        self.ok("certs issue reader watcher")
        self.ok("certs check certs/watcher")
        self.http = free_port(self.cleanup)
        self.start_voters({"a": f"--http 127.0.0.1:{self.http} --http-calls", "b": ""})
        self.ok("put prices apple 77 --config certs/jobs/paxtor.json")

    def test_a_reader_looks_but_changes_nothing_and_sees_no_values(self) -> None:
        self.start()
        for command in ("status", "members", "locks", "names", "why x", "history x", "buckets", "state list", "calls"):
            self.ok(f"{command} --config certs/watcher/paxtor.json")
        for command in ("get prices apple", "entries prices", "put prices pear 1", "state get x", "state export",
                        "state list --values", "state follow", "state mirror mirror.db",
                        "whereis x --type counter", "snapshot save backup", "drain b", "members remove b"):
            self.fails(f"{command} --config certs/watcher/paxtor.json", 1, self.refusal)
        self.fails("lock --config certs/watcher/paxtor.json --guardian off x -- touch ran", 1, self.refusal)
        self.assertFalse(Path("ran").exists())
        for path in ("/", "/metrics", "/readyz", "/api/v1/cluster", "/api/v1/why/x", "/api/v1/states",
                     "/api/v1/search", "/api/v1/largest"):
            self.assertEqual(self.https("certs/watcher", path).status, 200, path)
        self.assertEqual(self.https("certs/watcher", "/api/v1/entries/prices").status, 403)
        self.assertEqual(self.https("certs/jobs", "/api/v1/entries/prices").status, 200)

    def test_a_reader_stays_one_where_names_are_not_checked(self) -> None:
        flags = "--tls-names off --require-operator=off"
        self.ok("certs issue reader watcher")
        self.start_voters({"a": flags, "b": flags})
        self.fails("put prices pear 1 --config certs/watcher/paxtor.json --tls-names off", 1, self.refusal)
        self.fails("status --config certs/watcher/paxtor.json --tls-names off --name other --join-timeout 2s", 69,
                   "does not have that name")

    def test_a_certificate_without_a_name_of_this_cluster_gets_no_route(self) -> None:
        self.start()
        Path("stranger").mkdir()
        write("stranger/ca.pem", read("certs/ca.pem"))
        for names in ("URI:spiffe://company.test/printer", "URI:paxtor-reader://other-cluster/watcher",
                      "URI:paxtor://other-cluster/a,DNS:a.example.com,IP:127.0.0.1",
                      "URI:PAXTOR://other/a,DNS:a.example.com,IP:127.0.0.1",
                      "DNS:a.printers.example.com,IP:192.0.2.1", "DNS:printer.example.com,IP:127.0.0.1"):
            write("stranger/node.pem", read(sign("other", f"subjectAltName={names}")))
            write("stranger/node.key", read("other.key"))
            for path in ("/", "/metrics", "/readyz", "/api/v1/cluster", "/api/v1/entries/prices", "/api/v1/events"):
                answer = self.https("stranger", path)
                self.assertEqual(answer.status, 403, (names, path))
                self.assertIn(b"no name for this cluster", answer.read())
        files = f"--voters {self.voters} --tls-certificate other.pem --tls-key other.key --tls-ca certs/ca.pem"
        self.fails(f"certs check {files}", 1, "a DNS name counts only for a listed voter")
        self.fails(f"get prices apple --name printer {files}", 64, "a DNS name counts only for a listed voter")
        sign("other", "subjectAltName=DNS:b.printers.example.com")
        self.fails(f"certs check --name b {files}", 1, "has the host of that voter's address")
        write("stranger/node.pem",
              read(sign("other", "subjectAltName=DNS:printer.example.com,DNS:b.example.com,IP:127.0.0.1")))
        write("stranger/node.key", read("other.key"))
        self.assertEqual(self.https("stranger", "/api/v1/entries/prices").status, 200)
        self.assertEqual(self.ok(f"get prices apple {files}"), "77\n")

    def test_a_call_over_https_needs_a_certificate_that_may_join_as_a_client(self) -> None:
        self.start()
        Path("stranger").mkdir()
        write("stranger/node.pem", read(sign("other", "subjectAltName=URI:paxtor://other-cluster/*")))
        write("stranger/node.key", read("other.key"))
        write("stranger/ca.pem", read("certs/ca.pem"))
        for folder, status, text in (("certs/watcher", 403, self.refusal), ("stranger", 403, "no name for this"),
                                     ("certs/jobs", 404, "no running host offers")):
            answer = self.https(folder, "/api/v1/call/order/1/buy", "POST")
            error = json.load(answer)
            self.assertEqual((answer.status, error["outcome"]), (status, "not_done"), folder)
            self.assertIn(text, error["error"])


class Callers(Case):
    """Connections of calls, which stay open. No host offers the call, so a trusted client gets 404."""

    CALL = b"POST /api/v1/call/a/b/c HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"

    def setUp(self) -> None:
        super().setUp()
        self.http = free_port(self.cleanup)
        self.start_voters({"a": f"--http 127.0.0.1:{self.http} --http-calls"})

    def connect(self, name: str) -> ssl.SSLSocket:
        context = ssl.create_default_context(cafile="certs/ca.pem")
        context.load_cert_chain(f"certs/{name}/node.pem", f"certs/{name}/node.key")
        plain = socket.create_connection(("127.0.0.1", self.http), PATIENCE)
        return self.cleanup.enter_context(context.wrap_socket(plain, server_hostname="localhost"))

    def call(self, connection: ssl.SSLSocket) -> tuple[int, str]:
        connection.sendall(self.CALL + b"\r\n")
        with http.client.HTTPResponse(connection) as answer:
            answer.begin()
            answer.read()
            return answer.status, answer.headers["Connection"]

    def test_many_handshakes_at_once_beside_an_open_connection(self) -> None:
        pooled = self.connect("alice")
        with ThreadPoolExecutor(200) as threads:
            for answer in threads.map(lambda _: self.call(self.connect("jobs")), range(200)):
                self.assertEqual([answer, self.call(pooled)], [(404, "keep-alive")] * 2)

    def test_pipelined_calls_in_records_of_their_own(self) -> None:
        connection = self.connect("jobs")
        for _ in range(200):
            connection.sendall(self.CALL + b"\r\n")
        connection.sendall(self.CALL + b"Connection: close\r\n\r\n")
        with connection.makefile("rb") as answers:
            self.assertEqual(answers.read().count(b"HTTP/1.1 404 "), 201)

    def test_a_revoked_certificate_loses_its_connection(self) -> None:
        revoked, other = self.connect("jobs"), self.connect("alice")
        self.assertEqual([self.call(revoked), self.call(other)], [(404, "keep-alive")] * 2)
        self.ok("certs revoke jobs")
        self.assertEqual(revoked.recv(1), b"")
        self.assertEqual(self.call(other), (404, "keep-alive"))

    def test_an_expiring_certificate_is_told_to_reconnect_and_then_loses_its_connection(self) -> None:
        write("index", "")
        write("ca.cnf", "[ca]\ndefault_ca=it\n[it]\ndatabase=index\nrand_serial=yes\nnew_certs_dir=.\n"
                        "default_md=sha256\ncopy_extensions=copy\npolicy=any\n[any]\ncommonName=supplied\n")
        openssl("req -new -key certs/jobs/node.key -subj /CN=jobs -addext subjectAltName=URI:paxtor://*/* -out csr")
        end = time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + 12))
        openssl("ca -batch -notext -config ca.cnf -cert certs/ca.pem -keyfile certs/ca.key -in csr "
                f"-out certs/jobs/node.pem -enddate {end}")
        idle = self.connect("jobs")
        self.assertEqual(self.call(self.connect("jobs")), (404, "close"))
        self.assertEqual(idle.recv(1), b"")


class Rights(Case):
    voter_names = "abc"

    def test_only_operators_make_operators_calls(self) -> None:
        self.start_voters(dict.fromkeys("abc", ""))
        self.assertTrue(json.loads(self.ok("status --json --config certs/a/paxtor.json"))["require_operator"])
        calls = {"drain b": "drain node b", "snapshot save backup": "download a backup",
                 "singleton stop x": 'stop singleton "x"', "rebalance": "rebalance the singletons",
                 "members raise-level": "raise the feature level", "members remove c": "remove voter c"}
        for call, summary in calls.items():
            self.fails(f"{call} --config certs/jobs/paxtor.json", 1, f"only an operator may {summary}")
        self.fails("drain b --config certs/a/paxtor.json", 1, "only an operator may")
        self.assertFalse(Path("backup").exists())
        self.assertEqual(len(json.loads(self.ok("status --json --config certs/jobs/paxtor.json"))["voters"]), 3)
        for call in calls:
            self.ok(f"{call} --config certs/alice/paxtor.json")
        lines = self.ok("history --operators --json --config certs/jobs/paxtor.json").splitlines()
        recorded = [(event["event"], event["note"] or "", event["detail"]) for event in map(json.loads, lines)]
        if recorded[-1] == recorded[-2]:  # Voter c was the leader, and the next one has seen the call too.
            recorded.pop()
        done = list(calls.values())
        done.insert(done.index("download a backup") + 1, "record a backup")
        self.assertEqual(recorded, [("operator_call_refused", "jobs", text) for text in calls.values()]
                         + [("operator_call_refused", "a", "drain node b")]
                         + [("operator_call", "alice", text) for text in done])

    def test_a_voter_with_its_own_authority_requires_operators_unless_it_opts_out(self) -> None:
        make_root("root")
        voter = f"a=127.0.0.1:{free_port(self.cleanup)}"

        def files(name: str, uris: str) -> str:
            sign(name, f"subjectAltName={uris}", by="root")
            return f"--voters {voter} --tls-certificate {name}.pem --tls-key {name}.key --tls-ca root.pem"

        node = f"node --name a --memory --first-start --guardian off {files('a', 'URI:paxtor://paxtor/a')}"
        client = files("client", "URI:paxtor://paxtor/*")
        operator = files("operator", "URI:paxtor://paxtor/*,URI:paxtor-operator://paxtor/bob")
        guarded = self.background("a", node)
        self.assertIn("ready:", guarded.stdout.readline(), read("a.log"))
        for advice in ("URI:paxtor-operator://CLUSTER/NAME", "--require-operator=off"):
            self.fails(f"state quota 1GiB {client}", 1, advice)
        self.ok(f"state quota 1GiB {operator}")
        guarded.terminate()
        self.assertEqual(guarded.wait(PATIENCE), 0)
        self.assertNotIn("require-operator", read("a.log"))

        self.assertIn("ready:", self.background("a", f"{node} --require-operator=off").stdout.readline(), read("a.log"))
        self.ok(f"state quota 1GiB {client}")
        self.await_log("a", "require-operator is off")

    def test_status_names_voters_whose_lists_differ(self) -> None:
        def warnings() -> str:
            return "".join(json.loads(self.ok("status --json --config certs/alice/paxtor.json"))["warnings"])

        self.start_voters({"a": "", "b": "", "c": f"--tls-crl {write('c.crl', read('certs/crl.pem'))}"})
        self.ok("certs revoke jobs")
        wait_until("status names c", lambda: "revoked certificates: 0 on c; 1 on a, b)" in warnings())
        write("c.crl", read("certs/crl.pem"))
        self.await_log("c", "was reloaded")
        wait_until("status does not warn", lambda: "revocation" not in warnings())

    def test_a_forced_release_and_a_voter_without_the_option(self) -> None:
        self.start_voters(dict.fromkeys("abc", ""))
        holder = self.background("holder", "lock --config certs/jobs/paxtor.json --guardian off --strict k -- "
                                           "sh -c 'echo in; cat'")
        self.assertEqual(holder.stdout.readline(), "in\n")
        holder.kill()
        wait_until("the session expires",
                   lambda: '"session_open":false' in self.ok("why k --json --config certs/jobs/paxtor.json"))
        self.fails("release --force k --config certs/jobs/paxtor.json", 1, "only an operator may force the release")
        self.ok("release --force k --config certs/alice/paxtor.json")

        self.ok("certs issue voter d")
        self.start_voters({"d": f"--standby --listen 127.0.0.1:{free_port(self.cleanup)} --require-operator=off"})
        self.ok("members add d --config certs/alice/paxtor.json")
        self.assertIn("require_operator is off on d", self.ok("status --config certs/jobs/paxtor.json"))


def main() -> None:
    if len(sys.argv) < 2:
        sys.exit(__doc__)
    Case.program = str(Path(sys.argv.pop(1)).resolve())
    for name in [name for name in os.environ if name.startswith("PAXTOR_")]:
        del os.environ[name]
    os.environ["PAXTOR_JOIN_TIMEOUT"] = f"{PATIENCE}s"  # The machine may be busy.
    unittest.main()


if __name__ == "__main__":
    main()

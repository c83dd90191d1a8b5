#!/usr/bin/env python3
"""Tests examples/feed_postgres.sh with a real PostgreSQL server.

Usage: postgres_test.py PAXTOR
"""

import contextlib
import json
import os
import random
import shutil
import signal
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[2] / "compat"))
from processes import PATIENCE, free_port, start, wait_until

EXAMPLES = Path(__file__).resolve().parents[3] / "examples"
FEEDER = str(EXAMPLES / "feed_postgres.sh")
NOBODY = 65534
AWKWARD = "it's \\'); \"é\" :name $$ & \\q\n"


def singleton(key: object, value: object) -> dict[str, object]:
    return {"kind": "singleton", "key": key, "type": "cart", "schema": 1, "value": value}


def row(key: object, name: str, row_key: object, value: object = 0) -> dict[str, object]:
    return {"kind": "row", "key": key, "map": name, "row": row_key, "value": value}


def lines_of(objects: list[dict[str, object]]) -> str:
    return "".join(json.dumps(line, separators=(",", ":")) + "\n" for line in objects)


class Recipe(unittest.TestCase):
    program: Path

    def setUp(self) -> None:
        self.cleanup = self.enterContext(contextlib.ExitStack())
        self.folder = Path(self.cleanup.enter_context(tempfile.TemporaryDirectory()))
        self.env = {name: value for name, value in os.environ.items() if not name.startswith(("PG", "PAXTOR_"))}
        debian = map(str, sorted(Path("/usr/lib/postgresql").glob("*/bin"), reverse=True))
        self.env |= {"PATH": os.pathsep.join([str(self.program.parent), *debian, os.environ["PATH"]]),
                     "PGHOST": str(self.folder), "PGUSER": "test", "PGDATABASE": "postgres",
                     "PAXTOR_JOIN_TIMEOUT": "60s"}
        self.start_postgres()
        self.ok("psql", "-Xq", "-v", "ON_ERROR_STOP=1", "-f", str(EXAMPLES / "feed_postgres.sql"))

    def start_postgres(self) -> None:
        self.assertTrue(shutil.which("initdb", path=self.env["PATH"]), "install the package postgresql")
        user = []
        if os.geteuid() == 0:  # PostgreSQL refuses to run as root.
            os.chown(self.folder, NOBODY, NOBODY)
            user = ["setpriv", f"--reuid={NOBODY}", f"--regid={NOBODY}", "--clear-groups"]
        self.ok(*user, "initdb", "-D", "data", "-U", "test", "-A", "trust", "-E", "UTF8", "--no-locale", "--no-sync")
        server = start(self.cleanup, [*user, "postgres", "-D", "data", "-F", "-h", "", "-k", str(self.folder)],
                       env=self.env, cwd=self.folder)
        self.cleanup.callback(server.wait, PATIENCE)
        self.cleanup.callback(server.send_signal, signal.SIGINT)
        wait_until("PostgreSQL is ready", lambda: self.run_command("pg_isready").returncode == 0)

    def start_cluster(self) -> None:
        self.env["PAXTOR_VOTERS"] = f"a=127.0.0.1:{free_port(self.cleanup)}"
        start(self.cleanup, ["paxtor", "node", "--name", "a", "--memory", "--first-start", "--guardian", "off"],
              env=self.env)

    def run_command(self, *argv: str, stdin: str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run(argv, input=stdin, env=self.env, cwd=self.folder, capture_output=True, text=True,
                              timeout=2 * PATIENCE, check=False)

    def ok(self, *argv: str, stdin: str = "") -> str:
        result = self.run_command(*argv, stdin=stdin)
        self.assertEqual(result.returncode, 0, f"{argv}: {result.stderr}")
        return result.stdout

    def sql(self, query: str) -> list[str]:
        return self.ok("psql", "-XAtc", query).splitlines()

    def save(self, *objects: dict[str, object]) -> None:
        self.ok("paxtor", "state", "import", "-", "--overwrite", stdin=lines_of(list(objects)))

    def tables(self) -> list[object]:
        found = self.sql("SELECT jsonb_build_array(key, type, tag, value) FROM singletons UNION ALL "
                         "SELECT jsonb_build_array(key, map, r.row, value) FROM map_rows r")
        return sorted(map(json.loads, found), key=str)

    def exported(self) -> list[object]:
        fields = {"singleton": ("key", "type", "tag", "value"), "row": ("key", "map", "row", "value")}
        lines = map(json.loads, self.ok("paxtor", "state", "export").splitlines())
        return sorted(([line.get(name) for name in fields[line["kind"]]] for line in lines if "kind" in line), key=str)

    def test_the_tables_equal_an_export(self) -> None:
        self.start_cluster()
        self.save(singleton(42, 2**64 - 1), singleton("42", {"kind": "current"}), singleton("gone", 0),
                  row("gone", "m", 1), singleton(AWKWARD, AWKWARD) | {"tag": "open"}, row(AWKWARD, "m", [1, AWKWARD]))
        feeder = start(self.cleanup, [FEEDER], env=self.env, start_new_session=True)
        try:
            wait_until("the copy is done", lambda: len(self.tables()) == 6)
            self.save(singleton("live", 1), row("live", "m", 1), row("live", "m", 2))
            wait_until("the change has arrived", lambda: self.tables() == self.exported())
            self.assertIn("another feeder runs", self.run_command(FEEDER, "--until-current").stderr)
        finally:
            os.killpg(feeder.pid, signal.SIGKILL)
        wait_until("its session has ended", lambda: not self.sql("SELECT 1 FROM pg_locks WHERE locktype = 'advisory'"))

        self.save(singleton("live", 2), row("live", "m", 2, "new"))
        self.ok("paxtor", "state", "erase", "--prefix", "gone")
        untouched = self.sql("SELECT xmin FROM singletons WHERE key = '42'")
        self.ok(FEEDER, "--until-current")
        self.assertEqual(self.tables(), self.exported())
        self.assertEqual(self.sql("SELECT xmin FROM singletons WHERE key = '42'"), untouched)

        self.start_cluster()
        self.save(singleton("restored", 1))
        self.ok(FEEDER, "--until-current")
        self.assertEqual(self.tables(), [["restored", "cart", None, 1]])

    def test_it_takes_every_key_and_value(self) -> None:
        self.start_cluster()
        noise = random.Random(1).randbytes(2047).hex()  # PostgreSQL cannot compress it.
        deep: object = 0
        for _ in range(99):
            deep = [deep]
        similar = ["a\0", "a\uffff0", "a\uffff", "a\\u0000", "a\\\0", "a\\uffff", "a", 1, "1", [1], 1.5, None]
        self.save(singleton(noise, deep), row(noise, "m", noise[:500], "'\\" * 150_000),
                  singleton("numbers", [5e-324, -2**63, 0.1]),
                  *(singleton(key, {"\0": key}) for key in similar),
                  singleton("map", 0), *(row("map", "m", key, key) for key in similar[:-2]))
        self.ok(FEEDER, "--until-current")

        def with_nul(value: object) -> object:
            text = json.dumps(value, ensure_ascii=False)
            return json.loads("\uffff".join(part.replace("\uffff0", "\\u0000") for part in text.split("\uffff\uffff")))
        self.assertCountEqual(map(with_nul, self.tables()), self.exported())
        self.assertEqual(self.sql("""SELECT count(*) FROM map_rows WHERE key_id = id_of('"map"')"""), ["10"])

    def test_its_work_is_in_proportion_to_the_feed(self) -> None:
        self.fake_the_program()
        current = {"kind": "current", "index": 1, "cursor": "01"}

        def changes(keys: range) -> str:
            return lines_of([*(line for key in keys for line in (
                singleton(key, "x" * 200) | {"replaces_rows": True}, row(key, "m", 1), row(0, "m", key),
                {"kind": "erase_row", "key": 0, "map": "m", "row": -1}, {"kind": "clear", "key": 0, "map": "other"},
                {"kind": "erase", "key": -1})), current])
        self.ok(FEEDER, stdin=changes(range(20)))
        self.sql("ANALYZE")
        lines = changes(range(20, 1020))
        # A shell's count of system calls includes that of the children that it has waited for.
        reads = self.ok("sh", "-c", '"$0" && sed -n "s/^syscr: //p" /proc/$$/io; :', FEEDER, stdin=lines)
        self.assertLess(int(reads), len(lines) / 10)
        wait_until("the statistics have arrived", lambda: self.sql(
            "SELECT n_tup_ins FROM pg_stat_user_tables WHERE relname = 'singletons'") == ["1020"])
        visited = self.sql("SELECT sum(seq_tup_read + idx_tup_fetch) FROM pg_stat_user_tables")
        self.assertLess(int(visited[0]), 10_000)

    def fake_the_program(self) -> None:
        """An import cannot erase a row or clear a map, so a script passes on the feeder's stdin."""
        fake = self.folder / "paxtor"
        fake.write_text("#!/bin/sh\nexec cat\n")
        fake.chmod(0o755)
        self.env["PATH"] = f"{self.folder}{os.pathsep}{self.env['PATH']}"

    def test_only_current_states_are_committed(self) -> None:
        self.fake_the_program()
        rows = [row(key, name, number) for key in (1, 2) for name in "ab" for number in (1, 2)]
        self.ok(FEEDER, stdin=lines_of([*rows, {"kind": "erase_row", "key": 1, "map": "a", "row": 1},
                                        {"kind": "clear", "key": 1, "map": "b"},
                                        {"kind": "clear", "key": 2, "map": None},
                                        {"kind": "current", "index": 1, "cursor": "01"}]))
        later = lines_of([{"kind": "reset"}, {"kind": "cursor", "cursor": "02"}])
        for lines in (later, later + '{"kind":"current","index":2,"cursor":"0'):
            self.run_command(FEEDER, stdin=lines)
            self.assertEqual((self.tables(), self.sql("SELECT cursor FROM feed")), ([[1, "a", 2, 0]], ["01"]))


if __name__ == "__main__":
    Recipe.program = Path(sys.argv.pop(1)).resolve()
    unittest.main()

"""Runs the wheel in a root that has only Python and the system's base libraries. Usage: wheel_test.py WHEEL FOLDER

FOLDER keeps the roots, whose Pythons come from conda-forge.
"""

import shutil
import subprocess
import sys
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
VERSIONS = ("3.10", "3.14")
# The image python:slim has these too.
BASE_LIBRARIES = ("libstdc++.so.6", "libgcc_s.so.1", "libz.so.1", "libc.so.6", "libm.so.6", "libdl.so.2",
                  "libpthread.so.0", "librt.so.1", "libutil.so.1")
PROGRAM = """
import os, signal, sqlite3, subprocess, sys, time, urllib.request
import paxtor
os.environ.update(PAXTOR_VOTERS="a=127.0.0.1:4701", PAXTOR_TTL="60s")
subprocess.Popen(["paxtor", "node", "--name", "a", "--data-dir", "data", "--first-start"])
cluster = paxtor.join(wait=None)
import ssl
ssl.create_default_context()
sqlite3.connect(":memory:").execute("select 1")

# Only the wheel's guardian frees this lock in time.
subprocess.run([sys.executable, "-c", "import os, paxtor\\nwith paxtor.join().lock('k'): os._exit(0)"], check=True)
cluster.lock("k", timeout=30).acquire().release()
ignored = subprocess.run(["paxtor", "lock", "k", "--", "/bin/sh", "-c", "kill -PIPE $$"]).returncode
assert ignored in (-signal.SIGPIPE, 128 + signal.SIGPIPE), "the command has inherited Python's signals"

subprocess.Popen(["paxtor", "run", "--", "gunicorn", "--bind", "127.0.0.1:8000", "web_counter:app"])
for _ in range(1200):
    try:
        assert urllib.request.urlopen("http://127.0.0.1:8000", timeout=60).read() == b"1\\n"
        break
    except urllib.error.URLError:
        time.sleep(0.1)
else:
    sys.exit("Gunicorn does not answer")
with open("test_web.py", "w") as file:
    file.write("import paxtor\\ndef test_it(paxtor_cluster): assert paxtor.default_cluster() is paxtor_cluster")
subprocess.run(["pytest", "-q"], check=True)
"""


def run(*command, **options):
    subprocess.run(command, check=True, timeout=900, **options)


def copy_into(root, file):
    target = root / Path(file).relative_to("/")
    target.parent.mkdir(parents=True, exist_ok=True)
    shutil.copy(file, target)


def try_in_slim_root(wheel, root, version):
    # The environment has the same path inside the root as outside.
    python = root / "python"
    if not python.exists():
        run("micromamba", "create", "--quiet", "--yes", "--prefix", python, "--override-channels", "--channel",
            "conda-forge", f"python={version}", "pip", "gunicorn", "pytest")
    run(python / "bin/python", "-m", "pip", "install", "--quiet", "--no-index", "--force-reinstall", wheel)
    slim = root / "slim"
    shutil.rmtree(slim, ignore_errors=True)
    for folder in ("proc", "dev", "tmp", "app", python.relative_to("/")):
        (slim / folder).mkdir(parents=True)
    known = subprocess.check_output(["/sbin/ldconfig", "-p"], text=True).splitlines()
    loader = subprocess.check_output(["ldd", "/bin/sh"], text=True).split()[-2]
    for file in ["/bin/sh", loader, *(line.split()[-1] for line in known if line.split()[0] in BASE_LIBRARIES)]:
        copy_into(slim, file)
    for example in ("web_counter.py", "test_import.py"):
        shutil.copy(ROOT / "examples" / example, slim / "app")
    # With it, the workers of Gunicorn 25.1.0 may hang: https://github.com/benoitc/gunicorn/issues/3529
    (slim / "app/gunicorn.conf.py").write_text("control_socket_disable = True\n")
    script = """ip link set lo up; mount --rbind /dev "$0/dev"; mount -t proc proc "$0/proc"; mount --bind "$1" "$0$1"
                exec env -i PATH="$1/bin" "$(command -v unshare)" --root "$0" --wd /app "$1/bin/python" -c "$2" """
    run("unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", script, slim,
        python, PROGRAM)


def main(wheel, folder):
    names = zipfile.ZipFile(wheel).namelist()
    assert any("dist-info/licenses/libcaf" in name for name in names), "the libraries' licenses are missing"
    for version in VERSIONS:
        try_in_slim_root(wheel, Path(folder, version).resolve(), version)


if __name__ == "__main__":
    main(*sys.argv[1:])

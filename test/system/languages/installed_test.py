"""Installs a build, and uses it from outside the checkout. Usage: installed_test.py BUILD COMPILER PART"""

import os
import re
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

from harness import PATIENCE, ROOT, Child, Voter, run, skip_without


def exports(prefix, _):
    """The library exports the functions of its header, and nothing else."""
    skip_without("nm")
    header = (prefix / "include/paxtor/paxtor.h").read_text()
    declared = set(re.findall(r"^(?:int|uint64_t|void|const char\*) (\w+)\(", header, re.MULTILINE))
    listed = run("nm", "-D", "--defined-only", next(prefix.rglob("libpaxtor_c.so.1"))).splitlines()
    exported = dict(line.split()[-1].split("@@") for line in listed if " A " not in line)
    assert set(exported) == declared, exported
    assert list(exported.values()).count("PAXTOR_0.9") == 13, "a released version has changed"


def configure(name, code, compiler, prefix, *options):
    Path(name).mkdir()
    Path(name, "CMakeLists.txt").write_text(f"cmake_minimum_required(VERSION 3.25)\nproject(user CXX)\n{code}\n")
    run("cmake", "-S", name, "-B", f"{name}/build", "-G", "Ninja", f"-DCMAKE_CXX_COMPILER={compiler}",
        f"-DCMAKE_PREFIX_PATH={prefix}", *options)


def cmake(prefix, compiler):
    """find_package needs neither CAF nor JSON for the mutex. And all static libraries link into a plugin."""
    configure("mutex", f"""find_package(paxtor 0.9 REQUIRED COMPONENTS c)
        add_executable(user "{prefix}/share/doc/paxtor/examples/mutex_election.cpp")
        target_link_libraries(user PRIVATE paxtor::mutex)""", compiler, prefix,
              "-DCMAKE_DISABLE_FIND_PACKAGE_CAF=ON", "-DCMAKE_DISABLE_FIND_PACKAGE_nlohmann_json=ON")
    run("cmake", "--build", "mutex/build")
    headers = run("ninja", "-C", "mutex/build", "-t", "deps")
    assert "paxtor/mutex.hpp" in headers and not re.search("/(caf|nlohmann)/", headers), headers
    older = [compiler, "-std=c++17", "-E", f"-I{prefix}/include", prefix / "include/paxtor/mutex.hpp"]
    assert "needs C++20" in subprocess.run(older, capture_output=True, text=True).stderr
    with Child("mutex/build/user", "here", env=os.environ | {"PAXTOR_ALONE": "on"}) as user:
        while "here leads" not in (line := user.line()):
            assert line, "the example has ended"
    configure("plugin", """find_package(paxtor 0.9 REQUIRED)
        file(WRITE "${CMAKE_BINARY_DIR}/empty.cpp" "")
        add_library(plugin MODULE "${CMAKE_BINARY_DIR}/empty.cpp")
        target_link_libraries(plugin PRIVATE paxtor::paxtor)
        foreach(part IN ITEMS testing node transport storage core)
          get_target_property(file paxtor::${part} LOCATION)
          target_link_options(plugin PRIVATE "LINKER:--whole-archive,${file},--no-whole-archive")
        endforeach()""", compiler, prefix)
    run("cmake", "--build", "plugin/build")


def pip(prefix, _):
    """pip installs the package without an index. The library finds its guardian by its own place."""
    if subprocess.run([sys.executable, "-m", "pip", "--version"], capture_output=True).returncode != 0:
        skip_without("pip for this Python")
    run(sys.executable, "-m", "pip", "install", "--quiet", "--no-index", "--no-cache-dir", "--target", "site",
        "--disable-pip-version-check", prefix / "share/paxtor/python")
    assert Path("site/paxtor/py.typed").exists()
    version = run(prefix / "bin/paxtor", "--version").split()[1]
    assert Path(f"site/paxtor-{version}.dist-info/entry_points.txt").exists()
    with Voter("--ttl", "60s", program=prefix / "bin/paxtor") as voter:
        environment = {"PYTHONPATH": "site", "PAXTOR_VOTERS": voter.voters, "PAXTOR_TTL": "60s"}
        for _ in range(2):
            run(sys.executable, "-c", "import os, paxtor\nwith paxtor.join().lock('k', timeout=30): os._exit(0)",
                env=environment)


def run_page(name, prefix):
    os.environ["PYTHONPATH"] = str(prefix / "share/paxtor/python")
    print(run(sys.executable, ROOT / "test/docs/run_page.py", ROOT / "docs/guide" / name, prefix / "bin"))


def page(prefix, _):
    skip_without("cc", "c++", "pkg-config")
    run_page("threads.md", prefix)


def python_page(prefix, _):
    skip_without("curl", "gunicorn", "pytest")
    os.environ["examples"] = str(prefix / "share/doc/paxtor/examples")
    run_page("python.md", prefix)


def last_line(prefix, _):
    """pytest captures a test's stderr, but shows why the watchdog has ended it."""
    skip_without("pytest")
    with Voter(program=prefix / "bin/paxtor") as voter:
        Path("test_loss.py").write_text(f"""import os, time, paxtor
def test_loss():
    with paxtor.join(wait=None).lock("asset/1"):
        os.kill({voter.pid}, 9)
        time.sleep({PATIENCE})""")
        done = subprocess.run(["pytest"], capture_output=True, text=True, env=os.environ | {
            "PYTHONPATH": str(prefix / "share/paxtor/python"), "PAXTOR_VOTERS": voter.voters})
    assert done.returncode == 70 and 'keys: lock "asset/1"' in done.stderr, done


def go(*_):
    skip_without("go", "cc", "pkg-config")
    shutil.copy(Path(__file__).with_name("lock.go"), ".")
    run("go", "build", "-o", "lock", "lock.go",
        env=os.environ | {"CGO_ENABLED": "1", "GOPROXY": "off", "GOTOOLCHAIN": "local"})
    assert run("./lock", env=os.environ | {"PAXTOR_ALONE": "on"}) == "locked\n"


def main(build, compiler, part):
    for name in [name for name in os.environ if name.startswith("PAXTOR_")]:
        del os.environ[name]
    with tempfile.TemporaryDirectory(prefix="paxtor-installed-") as work:
        os.chdir(work)
        prefix = Path(work, "prefix")
        for component in ("library", "program"):
            run("cmake", "--install", build, "--prefix", prefix, "--component", component)
        os.environ.update(PKG_CONFIG_PATH=str(next(prefix.rglob("paxtor-c.pc")).parent), PYTHONDONTWRITEBYTECODE="1",
                          PAXTOR_JOIN_TIMEOUT=f"{PATIENCE}s")
        tests = (exports, cmake, pip, page, python_page, last_line, go)
        {test.__name__: test for test in tests}[part](prefix, compiler)


if __name__ == "__main__":
    main(os.path.abspath(sys.argv[1]), *sys.argv[2:])

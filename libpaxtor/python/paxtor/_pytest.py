"""The plugin for pytest."""

import os
from collections.abc import Iterator

import pytest

from . import Cluster, _c, join


def pytest_configure() -> None:
    # A test's stderr goes to a file that nobody reads once the watchdog has ended the process.
    _c.last_line_descriptor = os.dup(2)


@pytest.fixture
def paxtor_cluster(monkeypatch: pytest.MonkeyPatch) -> Iterator[Cluster]:
    """A new cluster of one, which `paxtor.default_cluster()` returns too. Each `paxtor.join()` gets another."""
    for name in [name for name in os.environ if name.startswith("PAXTOR_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("PAXTOR_ALONE", "on")
    monkeypatch.setenv("PAXTOR_LOG_LEVEL", "error")
    with join(wait=None) as cluster:
        monkeypatch.setattr("paxtor._default", cluster)
        yield cluster

"""A test of code that must stop when its lock is lost. Run it with pytest."""

from collections.abc import Callable, Iterable

import paxtor
import paxtor.testing
import pytest


def import_rows(cluster: paxtor.Cluster, rows: Iterable[str], store: Callable[[str], None]) -> None:
    with cluster.lock("import") as held:
        for row in rows:
            held.check()  # Raises paxtor.OwnershipLost, and the end of the block releases.
            store(row)


def test_it_stops_at_a_loss(paxtor_cluster: paxtor.Cluster) -> None:
    stored = []

    def store(row: str) -> None:
        stored.append(row)
        paxtor.testing.lose_locks(paxtor_cluster)

    with pytest.raises(paxtor.OwnershipLost):
        import_rows(paxtor_cluster, ["first", "second"], store)
    assert stored == ["first"]

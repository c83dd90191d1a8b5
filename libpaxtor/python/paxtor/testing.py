"""For the tests of a program that takes locks. pytest finds the fixture `paxtor_cluster` by itself."""

from . import Cluster, _c
from ._errors import checked

__all__ = ["lose_locks"]


def lose_locks(cluster: Cluster) -> None:
    """Takes all its locks away at once, as a partition would, except strict ones. Their keys are free.

    No process is ended, and the cluster can lock again. Raises Invalid unless it has joined with `alone`.
    """
    checked(_c.library().lose_locks(cluster._handle))

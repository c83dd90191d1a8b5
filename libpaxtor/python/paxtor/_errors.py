"""The package's exceptions, one for each status of <paxtor/paxtor.h>."""

from . import _c


class Error(Exception):
    """Every error of this package. `code` is a status of <paxtor/paxtor.h>."""

    code = 14


class Busy(Error):
    """The timeout was 0, and somebody else holds or waits for a key."""

    code = 2


class TimedOut(Error, TimeoutError):
    """The keys were taken until the timeout. Nothing is held."""

    code = 3


class Unreachable(TimedOut):
    """The cluster has not answered in time. Nothing is held."""

    code = 15


class Deadlock(Error):
    """The request would wait for an enclosing `with` block, directly or through other waiters."""

    code = 4


class OwnershipLost(Error):
    """The node is losing its lease. Stop the work, and release the lock at once."""

    code = 5


class NotJoined(Error):
    """The node has left."""

    code = 6


class Forked(Error):
    """This is a child of `fork`. It holds nothing, and cannot use its parent's node."""

    code = 7


class Invalid(Error, ValueError):
    """An argument or an option is wrong, or the lock was released."""

    code = 8


_BY_CODE = {kind.code: kind for kind in (Error, *Error.__subclasses__(), Unreachable)}
for _kind in _BY_CODE.values():
    _kind.__module__ = "paxtor"


def checked(status: int, advice: str = "") -> bool:
    """Returns False for PAXTOR_PENDING, and raises for an error."""
    if status <= _c.PENDING:
        return status == _c.OK
    # As a variable, the error would form a cycle with this frame, and keep its callers' objects.
    raise _error_of(status, advice)


def _error_of(status: int, advice: str) -> Error:
    error = _BY_CODE.get(status, Error)(_c.library().last_error().decode(errors="replace") + advice)
    error.code = status
    return error

"""The errors of the library. Each has a ``kind``, as in the error reference of the API."""

from __future__ import annotations

from typing import Any

_RETRYABLE = frozenset({"busy", "unavailable", "outcome-unknown", "slow-consumer", "sealed"})


class SuperClusterError(Exception):
    """The base class of all errors. Kinds without a class of their own use it directly."""

    kind = "internal"

    def __init__(self, message: str, *, hint: str = "", field: str = "") -> None:
        super().__init__(message)
        self.message = message
        self.hint = hint
        """How to fix the problem, if that is known."""
        self.field = field
        """The path of the invalid field of the request."""
        self.request_id = ""
        """The ID with which a failed write can be repeated safely."""
        self.retry_after = 0.0
        """The delay in seconds that the server asked for."""

    @property
    def retryable(self) -> bool:
        """Whether the same call can succeed later."""
        return self.kind in _RETRYABLE

    def __str__(self) -> str:
        return f"{self.message} ({self.hint})" if self.hint else self.message


class InvalidError(SuperClusterError, ValueError):
    """The request or an option of the client is invalid."""

    kind = "invalid"


class UnauthenticatedError(SuperClusterError):
    """The token is missing, unreadable or rejected, or the TLS handshake failed."""

    kind = "unauthenticated"


class DeniedError(SuperClusterError):
    """The caller lacks a permission."""

    kind = "denied"


class NotFoundError(SuperClusterError, LookupError):
    """The entry, secret, field, tenant or namespace does not exist."""

    kind = "not-found"


class ExistsError(SuperClusterError):
    """The entry already exists."""

    kind = "exists"


class ConflictError(SuperClusterError):
    """The entry is not at the expected revision, or a fencing token is no longer valid."""

    kind = "conflict"


class TooLargeError(SuperClusterError):
    """A value or a request exceeds its limit."""

    kind = "too-large"


class BusyError(SuperClusterError):
    """The server has too many requests. Nothing was changed."""

    kind = "busy"


class UnavailableError(SuperClusterError):
    """No server could serve the request, or a service has no endpoint. Nothing was changed."""

    kind = "unavailable"


class SealedError(SuperClusterError):
    """The server cannot decrypt secrets, and no other server could serve the request."""

    kind = "sealed"


class OutcomeUnknownError(SuperClusterError):
    """The write may have been applied. Repeat it with the same ``request_id``."""

    kind = "outcome-unknown"


class UnsupportedError(SuperClusterError):
    """The server does not support the operation."""

    kind = "unsupported"


class DeadlineError(SuperClusterError, TimeoutError):
    """The time to wait for a lock, or the time limit of the server, has passed."""

    kind = "deadline"


class CanceledError(SuperClusterError):
    """The request was canceled."""

    kind = "canceled"


class LostError(SuperClusterError):
    """The program can no longer rely on a lease or a lock."""

    kind = "lost"


class DecodeError(SuperClusterError, ValueError):
    """A value does not have the requested type."""

    kind = "decode"


class CallbackError(SuperClusterError):
    """A callback raised the exception in ``__cause__``."""

    kind = "callback"


class CacheError(SuperClusterError):
    """The cache file cannot be read or written."""

    kind = "cache"


class ClosedError(SuperClusterError):
    """The client or the handle is closed."""

    kind = "closed"


_CLASSES = {cls.kind: cls for cls in SuperClusterError.__subclasses__()}


def from_json(body: dict[str, Any]) -> SuperClusterError:
    """Return the error that an error object of the API describes."""
    kind = str(body.get("kind") or "internal")
    error = _CLASSES.get(kind, SuperClusterError)(
        str(body.get("message") or kind),
        hint=str(body.get("hint", "")),
        field=str(body.get("field", "")),
    )
    error.kind = kind
    error.retry_after = float(body.get("retry_after_seconds") or 0)
    return error

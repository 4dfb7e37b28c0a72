"""Follows the holders of a lock across servers."""

from __future__ import annotations

import base64
import threading
import time
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote, urlencode

from ._connection import FAILURES, Connection
from ._transport import PATIENCE, Transport, backoff
from .errors import ClosedError, InvalidError, SuperClusterError

# The stream has no heartbeats, so only a new one shows that its server still follows the region.
_SILENCE = 10.0


@dataclass(frozen=True, slots=True)
class Holder:
    """The holder of a lock, or the leader of an election."""

    lease: int
    token: int
    value: bytes


def holders(response: dict[str, Any]) -> list[Holder]:
    return [
        Holder(
            int(holder["lease"]), int(holder["token"]), base64.b64decode(holder.get("value", ""))
        )
        for holder in (response.get("lock") or {}).get("holders", ())
    ]


def _checked(name: str) -> str:
    if not name:
        raise InvalidError("the name of a lock cannot be empty")
    try:
        name.encode()
    except UnicodeEncodeError:
        raise InvalidError("the name of a lock must be valid Unicode") from None
    return name


def lock_path(collection: str, name: str) -> str:
    """Escape a name as one segment. The locks of etcd clients have names such as /jobs/."""
    return f"/api/v1/{collection}/{quote(_checked(name), safe='').replace('.', '%2E')}"


def temporary(error: SuperClusterError) -> bool:
    return error.retryable or error.kind in ("deadline", "canceled")


class LockWatch:
    """One thread iterates, and any thread can call ``stop``."""

    def __init__(self, transport: Transport, scope: dict[str, str], name: str) -> None:
        self._transport = transport
        self._path = f"/api/v1/lock-watch?{urlencode({**scope, 'name': _checked(name)})}"
        self._stopped = threading.Event()
        self._connection: Connection | None = None

    def stop(self) -> None:
        self._stopped.set()
        if connection := self._connection:
            connection.interrupt()

    def states(self) -> Iterator[list[Holder]]:
        """Return the holders, possibly repeated, until ``stop`` or an error that is permanent."""
        transport, failures = self._transport, 0
        while not transport.closed:
            index = transport.detour.choose(transport.first(False), transport.ask)
            start, received = time.monotonic(), False
            connection = self._connection = transport.connect(transport.servers[index])
            try:
                if self._stopped.is_set():
                    return
                connection.send("GET", self._path, None, transport.token(), PATIENCE)
                for line in connection.lines(_SILENCE):
                    received = True
                    yield holders(line)
            except (SuperClusterError, *FAILURES) as cause:
                if self._stopped.is_set():
                    return
                error = connection.explain(cause)
                # The token may have been replaced since the stream was opened.
                if not (received or temporary(error) or error.kind == "exhausted"):
                    raise error from error.__cause__
                if not (received and isinstance(cause, TimeoutError)):
                    transport.leave(index)
                    transport.detour.survey(transport.ask)
            finally:
                transport.release(connection)
            failures = 0 if time.monotonic() - start > 1 else failures + 1
            if failures:
                self._stopped.wait(min(backoff(failures), 1.0))
        raise ClosedError("the client is closed")

    def leaders(self) -> Iterator[Holder | None]:
        """Return the first holder whenever it differs."""
        last = None
        for state in self.states():
            if state[:1] != last:
                last = state[:1]
                yield state[0] if state else None

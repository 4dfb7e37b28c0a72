"""The methods of Client for keys, leases, locks and elections."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from typing import TYPE_CHECKING, cast

from ._claim import Claim, LockOptions
from ._lock_watch import Holder
from ._session import BaseClient
from .entries import WriteOptions
from .keys import KeyValue
from .lease import Lease
from .lock import Leadership, Lock

if TYPE_CHECKING:
    from typing import Unpack


class Coordination(BaseClient):
    def grant(self, ttl: float, *, timeout: float | None = None) -> Lease:
        """Create a lease with a TTL of at least one second, and keep it alive."""
        return Lease(self._session.leases, ttl, timeout)

    def acquire(
        self,
        name: str,
        *,
        timeout: float | None = None,
        cancel: threading.Event | None = None,
        **options: Unpack[LockOptions],
    ) -> Lock:
        """Wait for a lock, in the order of the requests. Without ``timeout``, there is no limit.

        The request keeps its position when a server fails. It leaves the queue on any exception,
        including KeyboardInterrupt.

        Raises:
            DeadlineError: ``timeout`` has passed.
            CanceledError: ``cancel`` was set.
        """
        claim = Claim(self._session.leases, Lock, name, options, wait=True)
        return cast(Lock, claim.result(timeout, cancel))

    def try_acquire(self, name: str, **options: Unpack[LockOptions]) -> Lock | None:
        """Acquire a lock, or return None if others hold it."""
        return Claim(self._session.leases, Lock, name, options, wait=False).result(None)

    def campaign(
        self,
        name: str,
        value: str | bytes,
        *,
        ttl: float = 15,
        timeout: float | None = None,
        cancel: threading.Event | None = None,
    ) -> Leadership:
        """Wait like ``acquire`` until the program leads an election. Observers see ``value``."""
        options: LockOptions = {"ttl": ttl, "value": value}
        claim = Claim(self._session.leases, Leadership, name, options, wait=True)
        return cast(Leadership, claim.result(timeout, cancel))

    def leader(self, name: str, *, timeout: float | None = None) -> Holder | None:
        """Return the leader of an election, if it has one."""
        return self._session.leader(name, timeout)

    def observe(self, name: str) -> Iterator[Holder | None]:
        """Return the leader of an election, and again whenever the leader or its value changes.

        The iterator can skip states, and waits while no server is reachable. It raises ClosedError
        when the client is closed.
        """
        return self._session.watch_lock(name).leaders()

    def get_key(self, key: str | bytes, *, timeout: float | None = None) -> KeyValue:
        """Read a key, or raise NotFoundError. A string stands for its UTF-8 encoding."""
        return self._session.keys.get(key, timeout)

    def list_keys(
        self, prefix: str | bytes = b"", *, timeout: float | None = None
    ) -> Iterator[KeyValue]:
        """Return the keys with a prefix at one revision, in byte order, a page at a time."""
        token = ""
        while True:
            page, token = self._session.keys.page(prefix, token, timeout)
            yield from page
            if not token:
                return

    def put_key(
        self,
        key: str | bytes,
        value: str | bytes,
        *,
        lease: Lease | int | None = None,
        create_only: bool = False,
        **options: Unpack[WriteOptions],
    ) -> int:
        """Write a key, and return the revision. A condition that fails raises ConflictError."""
        return self._session.keys.put(key, value, lease, create_only, options)

    def delete_key(self, key: str | bytes, **options: Unpack[WriteOptions]) -> bool:
        """Delete a key, and return whether it existed."""
        return self._session.keys.delete(key, options)

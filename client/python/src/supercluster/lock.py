"""Locks, semaphores and elections that the program holds."""

from __future__ import annotations

from collections.abc import Callable
from typing import Self

from ._lock_watch import LockWatch
from ._threads import in_thread, start_thread
from .entries import Fence
from .errors import ConflictError, LostError, SuperClusterError, TooLargeError
from .keys import Keys, to_bytes
from .lease import Lease

MAX_VALUE = 2048


class Lock:
    """A lock, or a permit of a semaphore, that the program has acquired.

    Each has a lease of its own, so threads and tasks exclude each other as processes do, and a
    lock is not reentrant. It is lost when its key is deleted or its lease is lost.
    """

    def __init__(self, lease: Lease, name: str, token: int) -> None:
        self.lease = lease
        """The lease of the lock. Keys that are attached to it are deleted with the release."""
        self.name = name
        self.token = token
        """The fencing token, which is higher for each later holder."""
        self.fence = Fence(name, token)
        """Makes a write fail unless this holder still has the lock."""
        watch = LockWatch(lease._owner.transport, lease._owner.scope, name)
        lease._on_end(watch.stop)
        start_thread("lock", lambda: self._monitor(watch))

    def _monitor(self, watch: LockWatch) -> None:
        reason = "its key was deleted or overwritten, or its lease has ended"
        try:
            for holders in watch.states():
                if all(holder.token != self.token for holder in holders):
                    break
        except SuperClusterError as error:
            reason = error.message
        self.lease._end(LostError(f"lock {self.name!r} was lost: {reason}"))

    @property
    def error(self) -> SuperClusterError | None:
        """None while the lock is held. See ``Lease.error``."""
        return self.lease.error

    def check(self) -> None:
        """Raise ``error``, if there is one."""
        self.lease.check()

    def wait(self, timeout: float | None = None) -> SuperClusterError | None:
        """Wait until the lock is lost or released or ``timeout`` has passed; return ``error``."""
        return self.lease.wait(timeout)

    async def ended(self) -> SuperClusterError:
        """Like ``wait``, but without blocking the event loop."""
        return await self.lease.ended()

    def on_lost(self, callback: Callable[[SuperClusterError], object]) -> None:
        """Call ``callback`` with the error if the lock is lost, or has already been lost."""
        self.lease.on_lost(callback)

    def release(self, *, timeout: float | None = None) -> None:
        """Release the lock by revoking its lease. See ``Lease.revoke``."""
        self.lease.revoke(timeout=timeout)

    async def arelease(self, *, timeout: float | None = None) -> None:
        """Like ``release``, but without blocking the event loop."""
        await self.lease.arevoke(timeout=timeout)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.release()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_exception: object) -> None:
        await self.arelease()


class Leadership(Lock):
    """The lock of an election, which the program has won."""

    resign = Lock.release
    aresign = Lock.arelease

    def proclaim(self, value: str | bytes) -> None:
        """Replace the value that observers see. Raise ConflictError if the leadership has ended."""
        if len(to_bytes(value)) > MAX_VALUE:
            raise TooLargeError("the value must have at most 2,048 bytes")
        if error := self.error:
            raise ConflictError(f"no longer the leader of {self.name!r}: {error.message}")
        keys = Keys(self.lease._owner.transport, self.lease._owner.scope)
        keys.put(f"{self.name}/{self.lease.id:x}", value, self.lease, False, {"fence": self.fence})

    async def aproclaim(self, value: str | bytes) -> None:
        """Like ``proclaim``, but without blocking the event loop."""
        await in_thread(lambda: self.proclaim(value))

"""Waits for a lock on a thread of its own, so that the caller can give up at any time."""

from __future__ import annotations

import asyncio
import concurrent.futures
import math
import threading
import time
from typing import Any, TypedDict

from ._background import Inherited
from ._lock_watch import lock_path, temporary
from ._threads import in_thread, start_thread
from ._transport import PATIENCE, canceled, check_timeout
from .errors import (
    CanceledError,
    ClosedError,
    DeadlineError,
    InvalidError,
    LostError,
    NotFoundError,
    SuperClusterError,
)
from .keys import encode
from .lease import Lease, Leases
from .lock import Lock

# How long one call waits for the lock. It bounds the delay that a frozen server causes.
_POLL = 5.0
_CANCEL_CHECK = 0.05


class LockOptions(TypedDict, total=False):
    """The optional arguments of ``acquire`` and ``try_acquire``."""

    ttl: float
    """The seconds for which a holder that crashes blocks the others. Default: 15."""
    permits: int
    """Makes the lock a semaphore for up to 1,000 holders. All contenders must agree on it."""
    value: str | bytes
    """At most 2,048 bytes that others see with the contender."""


class Claim[L: Lock]:
    """One request for a lock. Its result is None if it does not wait, and others hold the lock."""

    def __init__(
        self, owner: Leases, kind: type[L], name: str, options: LockOptions, *, wait: bool
    ) -> None:
        if unknown := options.keys() - LockOptions.__annotations__.keys():
            raise TypeError(f"got an unexpected keyword argument {min(unknown)!r}")
        if not 1 <= options.get("permits", 1) <= 1000:
            raise InvalidError("permits must be between 1 and 1,000")
        self._owner, self._kind, self._name, self._wait = owner, kind, name, wait
        self._ttl = options.get("ttl", 15)
        self._path = lock_path("lock-acquire", name)
        self._request: dict[str, Any] = {
            "limit": options.get("permits", 1),
            "value": encode(options.get("value", b"")),
            "stay_queued": True,
        }
        self._lease: Lease | None = None
        self._abandoned = threading.Event()
        self._result: concurrent.futures.Future[L | None] = concurrent.futures.Future()
        self._result.set_running_or_notify_cancel()

    def result(self, timeout: float | None, cancel: threading.Event | None = None) -> L | None:
        deadline = time.monotonic() + (math.inf if timeout is None else check_timeout(timeout))
        try:
            start_thread("acquire", self._run)
            while not self._result.done():
                if cancel and cancel.is_set():
                    raise CanceledError(f"stopped waiting for lock {self._name!r}")
                if (left := deadline - time.monotonic()) <= 0:
                    raise self._timed_out()
                concurrent.futures.wait([self._result], min(left, _CANCEL_CHECK if cancel else 1))
        except BaseException:
            self._abandon()
            raise
        return self._result.result()

    async def aresult(self, timeout: float | None) -> L | None:
        timeout = None if timeout is None else check_timeout(timeout)
        waiter = asyncio.wrap_future(self._result)
        try:
            start_thread("acquire", self._run)
            if not (await asyncio.wait([waiter], timeout=timeout))[0]:
                raise self._timed_out()
        except BaseException:
            waiter.cancel()
            await in_thread(self._abandon, finish=True)
            raise
        return waiter.result()

    def _timed_out(self) -> SuperClusterError:
        return DeadlineError(f"timed out waiting for lock {self._name!r}")

    def _abandon(self) -> None:
        self._abandoned.set()
        self._leave()

    def _leave(self) -> None:
        """Revoke the lease. Unlike a release, this also stops a request that is on its way."""
        if not (lease := self._lease):
            return
        token = canceled.set(None)
        try:
            lease.revoke(timeout=2 * PATIENCE)
        except SuperClusterError as error:
            if not self._owner.closed:
                error.message = f"cannot leave the queue of lock {self._name!r}: {error.message}"
                self._owner.callbacks.report(error)
        finally:
            canceled.reset(token)

    def _run(self) -> None:
        try:
            self._result.set_result(self._acquire())
        except Inherited:
            self._result.set_exception(LostError("the request belongs to the parent process"))
            raise
        except BaseException as error:
            self._result.set_exception(error)

    def _acquire(self) -> L | None:
        while not self._abandoned.is_set():
            canceled.set(self._abandoned)
            try:
                self._lease = Lease(self._owner, self._ttl)
            except SuperClusterError as error:
                if self._lease and (temporary(error) or isinstance(error, LostError)):
                    continue
                raise
            lock = None
            try:
                lock = self._contend(self._lease)
                return lock
            except LostError, NotFoundError:
                if not self._wait:
                    raise
            finally:
                if not lock:
                    self._leave()
        return None

    def _contend(self, lease: Lease) -> L | None:
        canceled.set(lease._ended)
        request, patience = {**self._request, "lease": str(lease.id)}, PATIENCE
        while not self._abandoned.is_set():
            try:
                timeout = 3 * patience if self._wait else None
                response = self._owner.post(self._path, request, patience, timeout)
            except SuperClusterError as error:
                lease.check()
                if self._wait and temporary(error):
                    continue
                raise
            lease.check()
            if response.get("acquired"):
                return self._kind(lease, self._name, int(response["token"]))
            if not self._wait:
                return None
            request["wait"], patience = f"{_POLL}s", _POLL + PATIENCE
        raise ClosedError(f"stopped waiting for lock {self._name!r}")

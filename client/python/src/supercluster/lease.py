"""A lease that keeps itself alive, and reports its loss before the region can expire it."""

from __future__ import annotations

import asyncio
import contextlib
import math
import os
import secrets
import threading
import time
from collections.abc import Callable
from typing import Any
from urllib.parse import urlencode

from ._callbacks import Callbacks
from ._connection import Connection
from ._threads import in_thread, start_thread
from ._transport import PATIENCE, Transport, canceled
from .errors import (
    ClosedError,
    ExistsError,
    InvalidError,
    LostError,
    NotFoundError,
    SuperClusterError,
)

_MAX_TTL = 9e9


class Leases:
    """What the leases of one client share."""

    def __init__(self, transport: Transport, scope: dict[str, str], callbacks: Callbacks) -> None:
        self.transport, self.scope, self.callbacks = transport, scope, callbacks
        self.active: set[Lease] = set()
        self.closed = False

    def post(
        self, path: str, body: dict[str, Any], patience: float, timeout: float | None = None
    ) -> dict[str, Any]:
        """Make an idempotent call, in which each server has ``patience`` seconds to respond."""
        body = {**self.scope, **body}
        return self.transport.call(
            "POST", path, body, Connection.read, timeout=timeout, patience=patience
        )


class Lease:
    """A lease, whose keys are deleted when it ends. It belongs to its process, not to forks.

    It is renewed on other threads until it is revoked or lost, or its client is closed. Without an
    acknowledged keep-alive, it counts as lost a tenth of the TTL before ``expiry``.
    """

    def __init__(self, owner: Leases, ttl: float, timeout: float | None = None) -> None:
        if not 1 <= ttl <= _MAX_TTL:
            raise InvalidError("ttl must be between 1 and 9,000,000,000 seconds")
        if owner.closed:
            raise ClosedError("the client is closed")
        self.id = 1 + secrets.randbelow((1 << 63) - 1)
        """The ID, which the CLI shows in hex."""
        self.ttl = ttl
        self._owner, self._pid = owner, os.getpid()
        self._renewed = time.monotonic()
        self._failure = "no server responded"
        self._error: SuperClusterError | None = None
        self._revoked = False
        self._ended = threading.Event()
        self._guard = threading.RLock()
        self._hooks: list[Callable[[], object]] = []
        grant = {"id": str(self.id), "ttl": f"{math.ceil(ttl * 1000) / 1000:.3f}s"}
        with contextlib.suppress(ExistsError):  # The ID is random, so an earlier attempt made it.
            owner.post("/api/v1/leases", grant, PATIENCE, timeout)
        if time.monotonic() - self._renewed > ttl / 3:
            self._renew(timeout)
        owner.active.add(self)
        if owner.closed:
            raise ClosedError("the client is closed")
        start_thread("keep-alive", self._keep_alive)
        # A keep-alive can block for any time, for example in the token function.
        start_thread("lease", self.wait)

    @property
    def expiry(self) -> float:
        """The earliest ``time.monotonic()`` at which the region can expire the lease."""
        return self._renewed + self.ttl

    @property
    def error(self) -> SuperClusterError | None:
        """None while the lease is alive. Then LostError, or ClosedError if the program ended it.

        It reads the clock, so it is also correct right after a pause of the process.
        """
        if self._pid != os.getpid():
            return LostError(f"lease {self.id:x} belongs to the parent process")
        if self._left() <= 0:
            self._end(LostError(f"lease {self.id:x} was not renewed in time: {self._failure}"))
        return self._error

    def check(self) -> None:
        """Raise ``error``, if there is one."""
        if error := self.error:
            raise error.with_traceback(None)

    def wait(self, timeout: float | None = None) -> SuperClusterError | None:
        """Wait until the lease ends or ``timeout`` has passed, and return ``error``."""
        deadline = math.inf if timeout is None else time.monotonic() + timeout
        while not self.error and (left := deadline - time.monotonic()) > 0:
            self._ended.wait(min(left, self._left()))
        return self.error

    async def ended(self) -> SuperClusterError:
        """Like ``wait``, but without blocking the event loop."""
        loop, done = asyncio.get_running_loop(), asyncio.Event()

        def wake() -> None:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(done.set)

        self._on_end(wake)
        try:
            while not (error := self.error):
                await done.wait()
        finally:
            with contextlib.suppress(ValueError):
                self._hooks.remove(wake)
        return error

    def on_lost(self, callback: Callable[[SuperClusterError], object]) -> None:
        """Call ``callback`` with the error if the lease is lost, or has already been lost."""
        listener = self._owner.callbacks.listener(callback, f"the callback of lease {self.id:x}")

        def notify() -> None:
            if isinstance(self._error, LostError):
                listener.push(self._error)

        self._on_end(notify)

    def revoke(self, *, timeout: float | None = None) -> None:
        """End the lease and delete its keys. In a forked child, do nothing.

        A lease that has already ended is not an error. If the call fails, it can be repeated, and
        the lease expires after its TTL.
        """
        if self._pid != os.getpid() or self._revoked:
            return
        self._end(ClosedError(f"lease {self.id:x} was revoked by the program"))
        path = f"/api/v1/leases/{self.id}?{urlencode(self._owner.scope)}"
        with contextlib.suppress(NotFoundError):
            self._owner.transport.call(
                "DELETE", path, None, Connection.read, timeout=timeout, patience=PATIENCE
            )
        self._revoked = True

    async def arevoke(self, *, timeout: float | None = None) -> None:
        """Like ``revoke``, but without blocking the event loop."""
        await in_thread(lambda: self.revoke(timeout=timeout), finish=True)

    def __enter__(self) -> Lease:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.revoke()

    async def __aenter__(self) -> Lease:
        return self

    async def __aexit__(self, *_exception: object) -> None:
        await self.arevoke()

    def _left(self) -> float:
        return self.expiry - self.ttl / 10 - time.monotonic()

    def _on_end(self, hook: Callable[[], object]) -> None:
        if self._pid != os.getpid():
            return
        with self._guard:
            if not self._error:
                self._hooks.append(hook)
                return
        hook()

    def _end(self, error: SuperClusterError) -> None:
        with self._guard:
            if self._error:
                return
            self._error, hooks, self._hooks = error, self._hooks, []
        self._ended.set()
        self._owner.active.discard(self)
        for hook in hooks:
            hook()
        if isinstance(error, LostError):
            self._owner.callbacks.report(error)

    def _renew(self, timeout: float | None) -> None:
        sent, patience = time.monotonic(), min(max(self.ttl / 8, 0.25), PATIENCE)
        body = {"ids": [str(self.id)]}
        if self._owner.post("/api/v1/lease-keep-alives", body, patience, timeout).get("ended"):
            raise LostError(f"lease {self.id:x} has expired or was revoked")
        self._renewed = sent

    def _keep_alive(self) -> None:
        canceled.set(self._ended)
        reported = ""
        while not self._ended.wait(self._renewed + self.ttl / 3 - time.monotonic()):
            try:
                self._renew(max(self._left(), 0.01))
                reported = ""
            except LostError as error:
                self._end(error)
            except SuperClusterError as error:
                self._failure = error.message
                if error.kind != reported and not self.error:
                    error.message = f"cannot renew lease {self.id:x}: {error.message}"
                    self._owner.callbacks.report(error)
                reported = error.kind
                self._ended.wait(min(self.ttl / 10, 1.0))

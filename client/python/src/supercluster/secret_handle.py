"""The handle of a secret. The stream only announces versions, so the handle reveals each one."""

from __future__ import annotations

import contextlib
import dataclasses
import math
import time
import weakref
from collections.abc import Callable
from typing import TYPE_CHECKING

from ._background import Timer
from ._callbacks import Listener
from ._transport import backoff
from ._views import Problems, View
from .errors import ClosedError, DeniedError, NotFoundError, SuperClusterError
from .handle import Handle, Status
from .secret import Secret, Secrets

if TYPE_CHECKING:
    from ._subscriptions import Subscriptions
    from ._target import Target

# Timers do not follow the wall clock, which can jump.
_CHECK_EXPIRY = 60.0


def _later(delay: float, method: Callable[[], None]) -> Timer | None:
    """Call a method on a new thread, unless its object has been collected by then."""
    reference = weakref.WeakMethod(method)

    def run() -> None:
        if alive := reference():
            alive()

    timer = Timer("secret", delay, run)
    with contextlib.suppress(RuntimeError):  # The interpreter is exiting.
        timer.start()
        return timer
    return None


def _expired(secret: Secret | None) -> bool:
    return secret is not None and secret._deadline is not None and time.time() >= secret._deadline


class _SecretView(View):
    """Holds only the state. The value does not come from the entries of the target."""

    sensitive = True

    def start(self, target: Target) -> Problems:
        self.value = None
        return []


class SecretHandle(Handle[Secret | None]):
    """The current version of a secret, or None while it is missing, expired or denied.

    One reveal runs at a time, so an older response cannot replace a newer one. The lock of the
    callbacks guards the state, and is never held during a reveal.
    """

    __slots__ = (
        "_behind_since",
        "_drops",
        "_expiry",
        "_failures",
        "_name",
        "_optional",
        "_outdated",
        "_retry",
        "_revealing",
        "_secret",
        "_secrets",
    )

    _secret: Secret | None

    def __init__(
        self, owner: Subscriptions, target: Target, secrets: Secrets, optional: bool
    ) -> None:
        self._name = target.selector.names[0]
        self._secrets, self._optional = secrets, optional
        self._revealing = True
        """Whether a reveal is running. The caller of ``_load`` runs the first one."""
        self._outdated = False
        """Whether another reveal is needed."""
        self._drops = 0
        """Counts the events that invalidate the response of a running reveal."""
        self._failures = 0
        self._behind_since = math.inf
        """When the first of the reveals that keep failing began."""
        self._retry: Timer | None = None
        self._expiry: Timer | None = None
        super().__init__(owner, target, _SecretView(f"the secret {self._name}"))

    def get(self) -> Secret | None:
        """Return the current version. This takes no lock, does no I/O and never fails."""
        secret = self._secret
        if secret is None or secret._deadline is None or time.time() < secret._deadline:
            return secret
        return None

    def _store(self, secret: Secret | None) -> None:
        self._secret = secret

    if not TYPE_CHECKING:
        value = property(get, _store)

    def status(self) -> Status:
        status = super().status()
        if (age := time.monotonic() - self._behind_since) > status.age:
            status = dataclasses.replace(status, age=age)
        if status.exists and self.get() is None:
            error = status.error or (None if self._optional else self._missing("has expired"))
            return dataclasses.replace(status, exists=False, error=error)
        return status

    def close(self) -> None:
        super().close()
        for timer in (self._retry, self._expiry):
            if timer:
                timer.cancel()

    def _listen(
        self, group: list[Listener], listener: Listener, initial: bool
    ) -> Callable[[], None]:
        if group is self._listeners:
            listener.expired = _expired
        return super()._listen(group, listener, initial)

    def _missing(self, reason: str = "does not exist") -> NotFoundError:
        return NotFoundError(f"the secret {self._name} {reason}")

    def _load(self, timeout: float | None) -> None:
        """Reveal the first value, or raise the reason why there is none."""
        while True:
            drops, revision = self._begin()
            try:
                secret = self._secrets.reveal(self._name, timeout=timeout)
                if _expired(secret):
                    raise self._missing("has expired")
            except NotFoundError:
                if not self._optional:
                    raise
                secret = None
            with self._owner.callbacks.workers.lock:
                if secret is None or drops == self._drops:
                    self._publish(secret, revision, None)
                    self._revealing = False
                    self._schedule(0)
                    return

    def _begin(self) -> tuple[int, int]:
        """Start a reveal. Return ``_drops``, and the revision that the response will include."""
        with self._owner.callbacks.workers.lock:
            self._revealing, self._outdated = True, False
            entry = self._target.entries.get(self._name)
            return self._drops, (entry and entry.revision) or self._target.revision

    def _reveal(self) -> None:
        with self._owner.callbacks.workers.lock:
            if self._revealing or not self._outdated:
                return
            drops, revision = self._begin()
        started = time.monotonic()
        result: Secret | SuperClusterError
        try:
            result = self._secrets.reveal(self._name)
        except SuperClusterError as error:
            result = error.with_traceback(None)
        with self._owner.callbacks.workers.lock:
            self._revealing = False
            if drops != self._drops or isinstance(result, ClosedError):
                pass
            elif isinstance(result, Secret):
                self._publish(result, revision, None)
            elif isinstance(result, NotFoundError):
                self._publish(None, revision, result)
            else:
                kept = None if isinstance(result, DeniedError) else self._secret
                self._publish(kept, self._view.revision, result)
                self._behind_since = min(self._behind_since, started)
                self._failures, self._outdated = self._failures + 1, True
                self._schedule(max(backoff(self._failures), min(result.retry_after, 5.0)))
                return
            self._failures, self._behind_since = 0, math.inf
            self._schedule(0)

    def _schedule(self, delay: float) -> None:
        if self._outdated and not (self._revealing or self._closed or self._owner.closed):
            if self._retry:
                self._retry.cancel()
            self._retry = _later(delay, self._reveal)

    def _refresh(self) -> None:
        with self._owner.callbacks.workers.lock:
            self._outdated = True
            self._schedule(0)

    def _drop(self, revision: int, error: SuperClusterError) -> None:
        with self._owner.callbacks.workers.lock:
            self._drops, self._outdated = self._drops + 1, False
            self._behind_since = math.inf
            self._publish(None, revision, error)

    def _publish(
        self, secret: Secret | None, revision: int, error: SuperClusterError | None
    ) -> None:
        if self._closed or self._owner.closed:
            return
        if _expired(secret):
            secret, error = None, error or self._missing("has expired")
        if self._optional and isinstance(error, NotFoundError):
            error = None
        view, changed = self._view, secret != self._secret
        repeated = view.error and error and view.error.kind == error.kind
        if error and not repeated and error is not self._target.error:
            self._owner.callbacks.report(error)
        self._secret = secret
        view.revision, view.exists, view.error = self._state = revision, bool(secret), error
        if changed:
            for listener in self._listeners.copy():
                listener.push(secret)
        self._await_expiry()

    def _await_expiry(self) -> None:
        if self._expiry:
            self._expiry.cancel()
        if self._secret and (deadline := self._secret._deadline) is not None:
            self._expiry = _later(min(deadline - time.time(), _CHECK_EXPIRY), self._expire)

    def _expire(self) -> None:
        with self._owner.callbacks.workers.lock:
            self._publish(self._secret, self._view.revision, self._view.error)

    def _update(self, touched: set[str]) -> None:
        target = self._target
        with self._owner.callbacks.workers.lock:
            # A reveal can be ahead of the stream, and then a deletion may be old news.
            if target.entries or (self._secret and self._secret._revision > target.revision):
                self._refresh()
            else:
                self._drop(target.revision, self._missing())

    def _target_error_changed(self) -> None:
        super()._target_error_changed()
        error = self._target.error
        if isinstance(error, DeniedError):
            self._drop(self._view.revision, error)
        elif error is None:
            self._refresh()

    def _stream_denied(self) -> None:
        if self._secret:
            self._refresh()

    def _after_fork(self) -> None:
        # The timers of the parent have no threads here, and their locks may be held.
        self._retry = self._expiry = None
        self._outdated, self._revealing = self._outdated or self._revealing, False
        self._schedule(0)
        self._await_expiry()

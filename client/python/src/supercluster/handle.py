"""Handles, which hold the current value of something that a client watches."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator, Callable
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, Generic, TypeVar

from ._callbacks import Inbox, Listener
from .errors import ClosedError, SuperClusterError

if TYPE_CHECKING:
    from ._subscriptions import Subscriptions
    from ._target import Target
    from ._views import View

T_co = TypeVar("T_co", covariant=True)
H = TypeVar("H", bound="Handle[Any]")


@dataclass(frozen=True, slots=True)
class Status:
    """How current the value of a handle is."""

    revision: int
    """The revision of the value."""
    age: float
    """The seconds since a server last confirmed the value. Normally, it is below 5."""
    connected: bool
    """Whether changes are being received."""
    exists: bool
    """False if the entry is missing, or if a prefix or a list of layers has no entry."""
    from_cache: bool
    """Whether the value is from the cache file, and no server has confirmed it yet."""
    error: SuperClusterError | None
    """Why the value may be outdated."""


# With a type parameter, the attribute `value` would make the class invariant.
class Handle(Generic[T_co]):  # noqa: UP046
    """A value that a client keeps current. Any thread or task can use a handle.

    A handle stays open until it is closed, or until it has no callbacks and is no longer
    referenced. A closed handle keeps its last value.
    """

    __slots__ = (
        "__weakref__",
        "_closed",
        "_connected",
        "_connection_listeners",
        "_listeners",
        "_owner",
        "_state",
        "_target",
        "_view",
        "value",
    )

    value: T_co
    """The current value. Reading it is a plain attribute read."""

    def __init__(self, owner: Subscriptions, target: Target, view: View) -> None:
        self._owner, self._target, self._view = owner, target, view
        self._closed = self._connected = False
        self._listeners: list[Listener] = []
        self._connection_listeners: list[Listener] = []
        for problem in view.start(target):
            owner.callbacks.report(problem)
        object.__setattr__(self, "value", view.value)
        self._state = view.revision, view.exists, view.error

    if not TYPE_CHECKING:

        def __setattr__(self, name, value):
            if name == "value":
                raise AttributeError("the value of a handle is read-only; use the client's put()")
            object.__setattr__(self, name, value)

    def get(self) -> T_co:
        """Return the current value. This takes no lock, does no I/O and never fails."""
        return self.value

    def status(self) -> Status:
        """Return the revision and the age of the value, and any error."""
        target = self._target
        revision, exists, error = self._state
        cause = self._disconnection()
        return Status(
            revision=revision,
            age=max(0.0, time.monotonic() - target.confirmed()),
            connected=cause is None,
            exists=exists,
            from_cache=target.from_cache,
            error=cause or error,
        )

    def overrides(self) -> list[str]:
        """Return the names of the entries for which the region serves a temporary override."""
        entries = self._target.entries.values()
        return sorted(e.name for e in entries if e.override and self._view.covers(e.name))

    def on_change(
        self, callback: Callable[[T_co], object], *, initial: bool = False
    ) -> Callable[[], None]:
        """Call ``callback`` with each new value, in order, until the returned function is called.

        With ``initial``, the first call has the current value, so that no change is missed. A
        Client calls back on a thread. An AsyncClient calls back in its event loop, and awaits the
        result if it is awaitable. An exception is passed to the error hook.
        """
        label = f"the callback for {self._view.label}"
        listener = self._owner.callbacks.listener(callback, label, self._view.sensitive)
        return self._listen(self._listeners, listener, initial)

    def on_connection_change(self, callback: Callable[[bool], object]) -> Callable[[], None]:
        """Call ``callback`` whenever ``status().connected`` changes, like ``on_change``."""
        label = f"the connection callback for {self._view.label}"
        listener = self._owner.callbacks.listener(callback, label)
        with self._owner.callbacks.workers.lock:
            self._announce_connection()
            return self._listen(self._connection_listeners, listener, False)

    async def __aiter__(self) -> AsyncIterator[T_co]:
        """Yield the current value and then each new one, until the handle is closed."""
        inbox = Inbox(self._owner.callbacks)
        stop = self._listen(self._listeners, inbox, True)
        try:
            while taken := await inbox.receive():
                yield taken[0]
        finally:
            stop()

    def close(self) -> None:
        """Stop updating the value and calling the callbacks. This does not block."""
        with self._owner.callbacks.workers.lock:
            if self._closed:
                return
            self._closed = True
            for listener in self._listeners + self._connection_listeners:
                listener.stop()
        self._owner.release(self)

    def __enter__(self: H) -> H:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<{type(self).__name__} of {self._view.label} at revision {self._view.revision}>"

    def _disconnection(self) -> SuperClusterError | None:
        if self._closed or self._owner.closed:
            return ClosedError("the handle is closed")
        return self._owner.error or self._target.error

    def _listen(
        self, group: list[Listener], listener: Listener, initial: bool
    ) -> Callable[[], None]:
        owner = self._owner
        with owner.callbacks.workers.lock:
            if self._closed or owner.closed:
                raise ClosedError("the handle is closed")
            group.append(listener)
            owner.observed.add(self)
            if initial:
                listener.push(self.value)

        def stop() -> None:
            with owner.callbacks.workers.lock:
                listener.stop()
                if listener in group:
                    group.remove(listener)
                if not self._listeners and not self._connection_listeners:
                    owner.observed.discard(self)

        return stop

    def _update(self, touched: set[str]) -> None:
        view = self._view
        changed, problems = view.update(self._target, touched)
        with self._owner.callbacks.workers.lock:
            if self._closed:
                return
            object.__setattr__(self, "value", view.value)
            self._state = view.revision, view.exists, view.error
            if changed:
                for listener in self._listeners.copy():
                    listener.push(self.value)
        for problem in problems:
            self._owner.callbacks.report(problem)

    def _announce_connection(self) -> None:
        with self._owner.callbacks.workers.lock:
            connected = self._disconnection() is None
            if connected != self._connected:
                self._connected = connected
                for listener in self._connection_listeners.copy():
                    listener.push(connected)

    def _target_error_changed(self) -> None:
        self._announce_connection()

    def _stream_denied(self) -> None:
        """React to a stream that ended because the caller lost some permission."""

    def _after_fork(self) -> None:
        """Restart any background work of the handle in a forked child."""

    def _resume_callbacks(self) -> None:
        for listener in self._listeners + self._connection_listeners:
            listener.resume()

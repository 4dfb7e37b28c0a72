"""The targets of a client: loads them, applies messages to them, and updates their handles."""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable
from typing import Any, TypeVar

from ._budget import Budget
from ._cache import CacheFile
from ._callbacks import Callbacks
from ._connection import Connection, HandshakeError
from ._credentials import FilePath
from ._stream import BEHIND_CACHE, NO_LEADER, PATH, SILENCE, Stream
from ._target import Message, Progress, Selector, Target, messages
from ._transport import Transport, check_timeout
from .errors import (
    ClosedError,
    DecodeError,
    NotFoundError,
    SuperClusterError,
    UnavailableError,
    from_json,
)
from .handle import Handle

H = TypeVar("H", bound=Handle[Any])

CACHE_AFTER = 2.0
MIN_PATIENCE = 1.0
"""The seconds that each server has at least before the cache file is used."""
CATCH_UP = 2.0


def _read_once(connection: Connection) -> Message:
    received = list(messages(connection.lines(SILENCE), 1))
    updates = [update for message in received for update in message.updates.get(0, ())]
    if not updates:
        raise ConnectionResetError("the response ended before the current state was complete")
    if updates[-1].error:
        raise updates[-1].error
    return received[-1]._replace(updates={0: updates})


class Subscriptions:
    """Safe for concurrent use. Handles and their callbacks never wait for its lock."""

    def __init__(
        self,
        transport: Transport,
        callbacks: Callbacks,
        scope: dict[str, str],
        cache_file: FilePath | None,
    ) -> None:
        self.lock = threading.RLock()
        """Guards the targets, and is held while their values are decoded."""
        self.callbacks = callbacks
        self.error: SuperClusterError | None = None
        """Why the stream is down."""
        self.closed = False
        self.observed: set[Handle[Any]] = set()
        """The handles with callbacks, which stay open even if the program drops them."""
        self._applied = threading.Condition(self.lock)
        self._transport = transport
        self._scope = scope
        self._targets: dict[Selector, Target] = {}
        self._budget = Budget()
        self._reported: set[str] = set()
        self._offline: SuperClusterError | None = None
        """Set while no server responds, so that further handles use the cache file at once."""
        self._stream = Stream(transport, self)
        self._cache = None
        if cache_file is not None:
            self._cache = CacheFile(cache_file, scope, self.lock, callbacks.report)

    def request(self, targets: list[dict[str, Any]]) -> dict[str, Any]:
        return {**self._scope, "targets": targets}

    def open(self, selector: Selector, build: Callable[[Target], H], timeout: float | None) -> H:
        """Return the handle that ``build`` creates, once its target has been loaded."""
        timeout = self._transport.timeout if timeout is None else check_timeout(timeout)
        deadline = time.monotonic() + timeout
        if target := self._targets.get(selector):
            return self._share(target, build, min(timeout, CATCH_UP))
        cached = self._cache.restore(selector) if self._cache and selector.cacheable else None
        if cached:
            cached.error = self._offline
            if not cached.error:
                limit = max(CACHE_AFTER, MIN_PATIENCE * len(self._transport.servers))
                try:
                    loaded = self.fetch(selector, min(timeout, limit), cached, one_round=True)
                    return self.attach(loaded, build)
                except SuperClusterError as error:
                    if not error.retryable:
                        raise
                    cached.error = self._offline = error
            # If the file has no usable value, only a server can provide one.
            with contextlib.suppress(DecodeError, NotFoundError):
                return self.attach(cached, build)
        loaded = self.fetch(selector, max(deadline - time.monotonic(), 0.01), cached)
        return self.attach(loaded, build)

    def _share(self, target: Target, build: Callable[[Target], H], timeout: float) -> H:
        """Add a handle to a target that is already loaded.

        The stream can be a moment behind. Wait for it if the handle would otherwise miss a write
        of this client, or fail because of an entry that has just been created or repaired.
        """
        writes = self._transport.writes
        if target.writes == writes:
            with contextlib.suppress(DecodeError, NotFoundError):
                return self.attach(target, build)
        if not (self.error or target.error):
            with contextlib.suppress(SuperClusterError):
                latest = self.fetch(target.selector, timeout, one_round=True)
                with self._applied:
                    self._applied.wait_for(
                        lambda: (
                            target.entries == latest.entries
                            or target.position()[1] >= latest.revision
                        ),
                        timeout,
                    )
                target.writes = writes
        return self.attach(target, build)

    def fetch(
        self,
        selector: Selector,
        timeout: float,
        cached: Target | None = None,
        one_round: bool = False,
    ) -> Target:
        """Return the current state of a target. That of a stale server is the last resort."""
        stale: list[Message] = []

        def read(connection: Connection) -> Message:
            message = _read_once(connection)
            if cached and cached.undone_by(message, message.updates[0]):
                raise UnavailableError(f"{connection.server.url} {BEHIND_CACHE}")
            if message.stale and len(self._transport.servers) > 1:
                stale.append(message)
                raise UnavailableError(f"{connection.server.url} {NO_LEADER}")
            return message

        body = {**self.request([selector.to_json()]), "once": True}
        target = Target(selector)
        target.writes = self._transport.writes
        try:
            message = self._transport.call(
                "POST",
                PATH,
                body,
                read,
                timeout=timeout,
                last_round=lambda: one_round or bool(stale),
            )
        except SuperClusterError as error:
            if not (stale and (error.retryable or isinstance(error, HandshakeError))):
                raise
            message = min(stale, key=lambda candidate: candidate.age)
        self._offline = None
        target.apply(message.updates[0], message.epoch)
        target.progress.advance(message)
        return target

    def attach(self, loaded: Target, build: Callable[[Target], H]) -> H:
        with self.lock:
            if self.closed:
                raise ClosedError("the client is closed")
            target = self._targets.get(loaded.selector, loaded)
            is_new = loaded.selector not in self._targets
            if is_new and self._budget.exceeded_by(target.selector):
                self.sweep()
                if limit := self._budget.exceeded_by(target.selector):
                    hint = "watch a prefix, or close the handles that are no longer needed"
                    message = f"a client can watch at most {limit}"
                    raise from_json({"kind": "exhausted", "message": message, "hint": hint})
            handle = build(target)
            if is_new:
                self._budget.add(target.selector)
            target.handles.add(handle)
            self._targets[target.selector] = target
            if is_new or handle._view.error:
                self._remember(target, [handle])
        if is_new:
            self._stream.refresh(reachable=not target.from_cache)
        return handle

    def _remember(self, target: Target, handles: list[Handle[Any]]) -> None:
        """Pass the entries that the handles could decode to the cache file."""
        if self._cache and handles and target.selector.cacheable:
            failed = (h._view.accepted for h in handles if isinstance(h._view.error, DecodeError))
            target.decodable = next(failed, target.entries)
            if target.decodable is not target.entries:
                # Without an earlier value, an entry that has no JSON form must not look missing.
                broken = {name: entry for name, entry in target.entries.items() if entry.error}
                target.decodable = broken | target.decodable
            self._cache.changed(target)

    def release(self, handle: Handle[Any]) -> None:
        """Drop the target of a closed handle soon, unless other handles use it."""
        self.observed.discard(handle)
        self._stream.refresh()

    def sweep(self) -> list[Target]:
        """Drop the targets without an open handle, and return the others."""
        with self.lock:
            for selector, target in list(self._targets.items()):
                if all(handle._closed for handle in target.handles):
                    del self._targets[selector]
                    self._budget.remove(selector)
                    target.follow(Progress())
                    if self._cache:
                        self._cache.release(target)
            return list(self._targets.values())

    def apply(
        self, targets: list[Target], message: Message, progress: Progress, first: bool
    ) -> bool:
        """Apply a message of the stream, and return whether it rejected a target."""
        with self.lock:
            rejected = set()
            for index, updates in message.updates.items():
                if error := updates[-1].error:
                    rejected.add(index)
                    self._reject(targets[index], error)
            if first:
                for index, target in enumerate(targets):
                    if index not in rejected:
                        target.follow(progress)
                        if target.error and not target.from_cache:
                            self._set_error(target, None)
            progress.advance(message)
            for index, updates in message.updates.items():
                if index not in rejected:
                    touched = targets[index].apply(updates, message.epoch)
                    if any(update.replace or update.entries for update in updates):
                        self._update(targets[index], touched)
            if self._cache:
                self._cache.confirmed()
            self._applied.notify_all()
            return bool(rejected)

    def _update(self, target: Target, touched: set[str]) -> None:
        handles = [handle for handle in target.handles if not handle._closed]
        for handle in handles:
            handle._update(touched)
        if target.from_cache:
            target.from_cache = False
            self._set_error(target, None)
        self._remember(target, handles)

    def _reject(self, target: Target, error: SuperClusterError) -> None:
        target.follow(Progress())
        if str(error) != str(target.error):
            self.callbacks.report(error)
        self._set_error(target, error)

    def _set_error(self, target: Target, error: SuperClusterError | None) -> None:
        target.error = error
        for handle in target.handles:
            handle._target_error_changed()

    def connected(self) -> None:
        self._offline = None
        if self.error:
            self._reported.clear()
            self._set_stream_error(None)

    def disconnected(self, error: SuperClusterError, first_of_round: bool) -> None:
        if not error.retryable:
            self._offline = None
        # A rejection by one server says more than the absence of another.
        if first_of_round or not error.retryable or not self.error:
            self._set_stream_error(error)
        if error.kind not in self._reported:
            self._reported.add(error.kind)
            self.callbacks.report(error)
        if error.kind == "denied":
            for handle in self._handles():
                handle._stream_denied()

    def _handles(self) -> list[Handle[Any]]:
        with self.lock:
            return [h for target in self._targets.values() for h in target.handles if not h._closed]

    def _set_stream_error(self, error: SuperClusterError | None) -> None:
        self.error = error
        for handle in self.observed.copy():
            handle._announce_connection()

    def close(self) -> None:
        self.closed = True
        self._stream.close()
        for handle in self.observed.copy():
            handle.close()
        if self._cache:
            self._cache.close()

    def after_fork(self) -> None:
        """Give a forked child its own stream. The parent held ``lock`` while it forked."""
        self._stream = Stream(self._transport, self)
        if self._cache:
            self._cache.after_fork()
        for handle in self.observed.copy():
            handle._resume_callbacks()
        for handle in self._handles():
            handle._after_fork()
        if self._targets:
            self._stream.refresh()

"""The thread that keeps one subscription stream open, on whichever server works."""

from __future__ import annotations

import contextlib
import json
import threading
import time
from typing import TYPE_CHECKING

from ._background import Thread, Timer
from ._connection import Connection
from ._target import Progress, Target, messages
from ._transport import Transport, backoff
from .errors import SuperClusterError, UnavailableError

if TYPE_CHECKING:
    from ._subscriptions import Subscriptions

PATH = "/api/v1/subscribe"
SILENCE = 12.0
STABLE = 1.0
NO_LEADER = "has lost contact with the leader"
BEHIND_CACHE = f"{NO_LEADER} and is behind the cache file"
# Both are checked when a message arrives, so they are just below a multiple of the heartbeat.
RETRY_REJECTED = 9.5
SWEEP = 4.5


def _reopen_interval(targets: int) -> float:
    return max(0.01, 0.0001 * targets)


class Stream:
    """The thread runs only while there are targets, so an unused client can be collected."""

    def __init__(self, transport: Transport, owner: Subscriptions) -> None:
        self._transport = transport
        self._owner = owner
        self._lock = threading.RLock()
        self._wake = threading.Event()
        self._running = False
        self._closed = False
        self._outdated = False
        """Whether the targets have changed since the request was built."""
        self._established: Connection | None = None
        self._established_at = self._reopen_at = 0.0
        self._timer: Timer | None = None

    def refresh(self, reachable: bool = False) -> None:
        """Reopen the stream with the current targets. ``reachable`` also ends a backoff."""
        # An interpreter that is exiting refuses to start threads.
        with self._lock, contextlib.suppress(RuntimeError):
            if self._closed:
                return
            self._outdated = True
            if reachable:
                self._wake.set()
            if self._running:
                self._schedule_reopen()
            else:
                Thread("stream", self._run).start()
                self._running = True

    def close(self) -> None:
        """Stop reconnecting. Closing the transport ends the current connection."""
        with self._lock:
            self._closed = True
            self._wake.set()

    def _schedule_reopen(self) -> None:
        # Waiting for the end of the replay ensures that a series of new handles cannot starve
        # the existing ones.
        if self._outdated and self._established and not self._timer:
            delay = self._reopen_at - time.monotonic()
            timer = Timer("reopen", delay, self._established.interrupt)
            timer.start()
            self._timer = timer

    def _next_targets(self) -> list[Target]:
        """Return the targets of the next request. If there are none, the thread must end."""
        while True:
            with self._lock:
                self._outdated = False
                self._wake.clear()
            targets = self._owner.sweep()
            with self._lock:
                if self._closed or not (targets or self._outdated):
                    self._running = False
                    return []
            if targets:
                return targets

    def _run(self) -> None:
        servers, regions = self._transport.servers, self._transport.regions
        index, failures = self._transport.first(True), 0
        while targets := self._next_targets():
            connection = self._transport.connect(servers[index])
            progress = Progress()
            error = None
            try:
                self._follow(index, connection, targets, progress)
            except Exception as cause:
                error = None if connection.interrupted else connection.explain(cause)
            with self._lock:
                stable = self._established and time.monotonic() - self._established_at >= STABLE
                if self._timer:
                    self._timer.cancel()
                self._established = self._timer = None
            self._transport.release(connection)
            if stable:
                failures = 0
            if not error and regions.foreign(index):
                index = self._transport.first(True)
            if error and not self._closed:
                self._owner.disconnected(error, first_of_round=failures % len(servers) == 0)
                index, failures = regions.after(index, True), failures + 1
                if failures % len(servers) == 0:
                    pause = backoff(failures // len(servers))
                    self._wake.wait(max(pause, min(error.retry_after, 5.0)))

    def _follow(
        self, index: int, connection: Connection, targets: list[Target], progress: Progress
    ) -> None:
        """Apply messages. Return to reopen the stream, or raise to try the next server."""
        body = json.dumps(self._owner.request([target.request() for target in targets]))
        connection.send("POST", PATH, body.encode(), self._transport.token(), SILENCE)
        opened = swept = time.monotonic()
        first, established, rejected = True, False, False
        for message in messages(connection.lines(SILENCE), len(targets)):
            if any(targets[i].undone_by(message, u) for i, u in message.updates.items()):
                raise self._left(connection, BEHIND_CACHE)
            rejected |= self._owner.apply(targets, message, progress, first)
            first = False
            if message.stale and len(self._transport.servers) > 1:
                raise self._left(connection, NO_LEADER)
            if message.behind:
                continue
            self._owner.connected()
            now = time.monotonic()
            if not established:
                established = True
                self._transport.answered(index, True)
                with self._lock:
                    self._established, self._established_at = connection, now
                    self._reopen_at = now + _reopen_interval(len(targets))
                    self._schedule_reopen()
            if self._transport.regions.away is None and self._transport.regions.foreign(index):
                return
            if rejected and now - opened >= RETRY_REJECTED:
                return
            if now - swept >= SWEEP:
                swept = now
                if len(self._owner.sweep()) < len(targets):
                    return
        raise self._left(connection, "closed the stream")

    @staticmethod
    def _left(connection: Connection, reason: str) -> SuperClusterError:
        return UnavailableError(f"{connection.server.url} {reason}")

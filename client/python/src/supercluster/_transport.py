"""Calls with failover between servers, over a pool of connections."""

from __future__ import annotations

import contextlib
import contextvars
import json
import math
import random
import threading
import time
import weakref
from collections.abc import Callable, Sequence
from typing import Any, TypeVar

from ._background import Thread
from ._connection import FAILURES, Connection, HandshakeError, Server
from ._credentials import TLS
from ._detour import SURVEY_TIMEOUT, Ask, Detour, about_keys, about_secrets
from ._regions import Regions, may_fail_over
from .errors import (
    ClosedError,
    InvalidError,
    OutcomeUnknownError,
    SealedError,
    SuperClusterError,
    UnavailableError,
)

T = TypeVar("T")

_MAX_IDLE = 8
_MIN_ATTEMPT = 0.5
_PROBE_INTERVAL = 1.0

PATIENCE = 2.0
"""The seconds that a server initially has to respond to a call about a lease."""

# These kinds prove that the region looked up the request ID, so an earlier attempt had no effect.
_CONCLUSIVE = frozenset(
    {"invalid", "not-found", "exists", "conflict", "too-large", "exhausted", "not-home"}
)

# The connections of a parent process. Finalizing one could wait for a lock of a lost thread.
_inherited: list[Connection] = []

canceled: contextvars.ContextVar[threading.Event | None] = contextvars.ContextVar(
    "canceled", default=None
)
"""An event that stops the retries of the calls in this context."""


def backoff(rounds: int) -> float:
    """Return a random pause for the time after all servers have failed ``rounds`` times."""
    return random.uniform(0, min(5.0, 0.1 * 2 ** min(rounds - 1, 6)))


def check_timeout(timeout: float) -> float:
    if not 0 < timeout < math.inf:
        raise InvalidError("timeout must be a positive number of seconds")
    return timeout


def _close_all(connections: list[Connection]) -> None:
    with contextlib.suppress(IndexError):
        while True:
            connections.pop().close()


def _await_return(reference: weakref.ref[Transport], closed: threading.Event) -> None:
    """Probe the own region, without keeping an unused client alive."""
    while not closed.wait(_PROBE_INTERVAL) and (transport := reference()) and transport.probe():
        del transport


class Transport:
    """Safe for concurrent use. It needs no lock, since each change to a collection is atomic."""

    def __init__(
        self, urls: str | Sequence[str], token: Callable[[], str] | None, tls: TLS, timeout: float
    ) -> None:
        self.regions = Regions(urls.split(",") if isinstance(urls, str) else urls)
        self.servers = self.regions.servers
        for server in self.servers:
            if server.secure:
                tls.context()
            elif tls.configured:
                raise InvalidError(f"TLS options require https://, but a server is {server.url}")
            elif token and not server.loopback:
                raise InvalidError(f"a token cannot be sent to {server.url} without TLS")
        self.timeout = check_timeout(timeout)
        self.current = 0
        """The index of the server that is tried first."""
        self.writes = 0
        """The number of successful writes."""
        self.namespace = "default/default"
        """The tenant and namespace of the keys, leases, locks and secrets."""
        self.detour = Detour(self.regions)
        self._secrets = Detour(self.regions)  # A witness has the keys, but no secrets.
        self._token = token
        self._tls = tls
        self._closed = threading.Event()
        self._probing = threading.Lock()
        self._idle: list[Connection] = []
        self._active: set[Connection] = set()
        weakref.finalize(self, _close_all, self._idle).atexit = False

    @property
    def closed(self) -> bool:
        return self._closed.is_set()

    def leave(self, index: int) -> None:
        """Move on from a server that has failed, unless another call already has."""
        if index in (self.current, self.first(False)):
            self.current = self.regions.after(index, False)

    def first(self, federated: bool) -> int:
        """Return the server for the first attempt. A federated call is one that may fail over."""
        return self.regions.first(self.current, federated)

    def answered(self, index: int, federated: bool) -> None:
        """Record that a server has served a call."""
        regions = self.regions
        if not regions.foreign(index):
            regions.anchor = index
            if federated and (regions.away is not None or regions.foreign(self.current)):
                self.current, regions.away = index, None
            return
        regions.away = index
        if self._probing.acquire(blocking=False):
            reference, closed = weakref.ref(self), self._closed
            try:
                Thread("return", lambda: _await_return(reference, closed)).start()
            except RuntimeError:  # The interpreter is exiting, or has too many threads.
                self._probing.release()

    def probe(self) -> bool:
        """Return to the own region if it has a leader. Return whether to probe again."""
        for index, server in enumerate(self.servers):
            if self.regions.away is not None and not self.regions.foreign(index):
                connection = self.connect(server)
                with contextlib.suppress(SuperClusterError, *FAILURES):
                    connection.send("GET", "/readyz", None, "", PATIENCE)
                    self.answered(index, True)
                self.release(connection)
        self._probing.release()
        return self.regions.away is not None and self._probing.acquire(blocking=False)

    def ask(self, index: int, suffix: str = "") -> str | None:
        """Ask a server whether it has the keys of the namespace. It gets only the name."""
        connection = self.connect(self.servers[index])
        try:
            return connection.ask(self.namespace + suffix, self.token(), SURVEY_TIMEOUT)
        except SuperClusterError:  # There is no token, which the call itself reports.
            return None
        finally:
            self.release(connection)

    def _ask_about_secrets(self, index: int) -> str | None:
        return self.ask(index, "/secrets")

    def token(self) -> str:
        return self._token() if self._token else ""

    def connect(self, server: Server) -> Connection:
        """Return a new connection, which the caller must release."""
        connection = Connection(server, self._tls, self.regions)
        self._active.add(connection)
        if self._closed.is_set():
            connection.interrupt()
        return connection

    def release(self, connection: Connection, reuse: bool = False) -> None:
        if reuse and connection.reusable and len(self._idle) < _MAX_IDLE:
            self._idle.append(connection)
        else:
            connection.close()
        self._active.discard(connection)

    def _pooled(self, server: Server) -> Connection:
        with contextlib.suppress(IndexError):
            while (connection := self._idle.pop()).server != server:
                connection.close()
            self._active.add(connection)
            return connection
        return self.connect(server)

    def call(
        self,
        method: str,
        path: str,
        body: dict[str, Any] | None,
        read: Callable[[Connection], T],
        *,
        timeout: float | None = None,
        request_id: str = "",
        last_round: Callable[[], bool] = lambda: False,
        patience: float | None = None,
    ) -> T:
        """Send a request that is safe to repeat until it succeeds or the timeout expires.

        A write passes the ``request_id`` that is in its body or path. After all servers have
        failed, ``last_round`` decides whether to give up. With ``patience``, a server has that many
        seconds to respond, doubled after each round of timeouts, and the pauses are short.
        """
        timeout = self.timeout if timeout is None else check_timeout(timeout)
        deadline, count = time.monotonic() + timeout, len(self.servers)
        data = None if body is None else json.dumps(body).encode()
        cancel = canceled.get()
        unknown: SuperClusterError | None = None
        sealed: SealedError | None = None
        recovering, refusal, federated = False, "", may_fail_over(path)
        turn, failures, handshakes, slow = self.first(federated), 0, 0, 0
        connection, grouped = None, about_keys(path) or about_secrets(path)
        detour = self._secrets if about_secrets(path) else self.detour
        ask: Ask = self._ask_about_secrets if about_secrets(path) else self.ask
        while not self._closed.is_set():
            token = self.token()
            index = detour.choose(turn, ask) if grouped else turn
            server = self.servers[index]
            connection = self.connect(server) if connection else self._pooled(server)
            reused, answered = connection.used, False
            # A server that hangs must leave time for the others.
            share = max(timeout / count, _MIN_ATTEMPT)
            if patience:
                share = patience * 2 ** min(slow // count, 3)
            limit = min(deadline - time.monotonic(), share)
            try:
                connection.send(method, path, data, token, max(limit, 0.01))
                result = read(connection)
                answered = True
                if index == turn:
                    self.current = index
                    self.answered(index, federated)
                self.writes += bool(request_id)
                return result
            except (SuperClusterError, *FAILURES) as cause:
                error = connection.explain(cause)
                lost = error is not cause and isinstance(error, UnavailableError)
            finally:
                self.release(connection, reuse=answered)
            if request_id and ((lost and connection.used) or error.kind == "outcome-unknown"):
                unknown = OutcomeUnknownError(f"the write may have been applied: {error.message}")
            if lost and reused and not isinstance(error.__cause__, TimeoutError):
                continue  # The server closed the connection while it was idle.
            failures += 1
            slow += isinstance(error.__cause__, TimeoutError)
            handshakes += isinstance(error, HandshakeError)
            sealed = error if isinstance(error, SealedError) else sealed
            if error.kind == "unavailable" and error.field == "servers":
                refusal = error.message
            else:
                recovering |= not lost and error.retryable and error is not sealed
            if not (error.retryable or (isinstance(error, HandshakeError) and handshakes < count)):
                if self.regions.foreign(index) and not grouped:
                    self.answered(index, federated)
                    error = unknown or error  # Another region may not know the request ID.
                break
            self.current = turn = self.regions.after(turn, federated)
            if grouped:
                detour.survey(ask, min(SURVEY_TIMEOUT, deadline - time.monotonic()))
            if failures % count == 0:
                # A server stays sealed until an operator acts, so only the others are waited for.
                if (sealed and not recovering) or last_round():
                    break
                recovering = False
                pause = max(
                    min(backoff(failures // count), 0.2 if patience else 1.0), error.retry_after
                )
                self._closed.wait(min(pause, deadline - time.monotonic()))
            if time.monotonic() >= deadline or (cancel and cancel.is_set()):
                break
        else:
            error = ClosedError("the client is closed")
        if sealed and error.retryable:
            error = sealed
        if unknown and error.kind not in _CONCLUSIVE:
            error = unknown
        if not (refusal or federated or (grouped and detour.survives)) and self.regions.several():
            refusal = "this call cannot fail over to another region"
        if error.kind in ("unavailable", "outcome-unknown") and refusal not in error.message:
            error.message += f"; {refusal}"
        error.request_id = request_id
        raise error

    def close(self) -> None:
        self._closed.set()
        for connection in self._active.copy():
            connection.interrupt()
        _close_all(self._idle)

    def after_fork(self) -> None:
        self._probing = threading.Lock()
        self._closed = threading.Event()
        for connection in (*self._idle, *self._active):
            connection.abandon()
            _inherited.append(connection)
        self._idle.clear()
        self._active.clear()

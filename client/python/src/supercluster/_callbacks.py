"""Delivers values to callbacks in order, on threads or in an event loop."""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import logging
import os
import traceback
import weakref
from collections import deque
from collections.abc import Callable
from typing import Any

from ._background import Inherited
from ._workers import Workers
from .errors import CallbackError, SuperClusterError

QUEUE_LIMIT = 1024

_log = logging.getLogger("supercluster")


def log_error(error: SuperClusterError) -> None:
    """The default error hook."""
    cause = error.__cause__ if isinstance(error, CallbackError) else None
    _log.warning("%s: %s", error.kind, error, exc_info=cause)


class Listener:
    """A bounded queue of values for one consumer."""

    def __init__(self, callbacks: Callbacks) -> None:
        self._callbacks = callbacks
        self._queue: deque[Any] = deque(maxlen=QUEUE_LIMIT)
        self._draining = False
        self._stopped = False
        self.expired: Callable[[Any], bool] | None = None
        """Identifies the values that must no longer be delivered."""

    def push(self, value: Any) -> None:
        with self._callbacks.workers.lock:
            if not self._stopped:
                self._queue.append(value)
                if not self._draining:
                    self._draining = True
                    self._start()

    def stop(self) -> None:
        with self._callbacks.workers.lock:
            self._stopped = True
            self._queue.clear()

    def resume(self) -> None:
        """Start the consumer again, after its thread or its event loop was lost."""
        self._draining = bool(self._queue)
        if self._draining:
            self._start()

    def _take(self) -> list[Any]:
        """Return the next value, or nothing if the consumer must wait for another ``_start``."""
        with self._callbacks.workers.lock:
            while self._queue:
                value = self._queue.popleft()
                if not (self.expired and self.expired(value)):
                    return [value]
            self._draining = False
            return []

    def _start(self) -> None:
        raise NotImplementedError


class _FunctionListener(Listener):
    def __init__(
        self, callbacks: Callbacks, function: Callable[[Any], object], label: str, sensitive: bool
    ) -> None:
        super().__init__(callbacks)
        self._sensitive = sensitive
        self._function = function
        self._label = label
        self._failure = ""

    def _failed(self, cause: BaseException) -> None:
        message = f"{self._label} raised {type(cause).__name__}"
        if self._sensitive:
            *_, (frame, line) = traceback.walk_tb(cause.__traceback__)
            message += f" at {frame.f_code.co_filename}:{line}"
        else:
            message += f": {cause}"
        if message != self._failure:
            self._failure = message
            error = CallbackError(message)
            error.__cause__ = None if self._sensitive else cause
            if self is self._callbacks.hook:
                log_error(error)
            else:
                self._callbacks.report(error)


class _ThreadListener(_FunctionListener):
    def _start(self) -> None:
        self._callbacks.workers.submit(self._drain)

    def _drain(self) -> None:
        while taken := self._take():
            try:
                self._function(taken[0])
                self._failure = ""
            except Inherited:
                raise
            except BaseException as cause:  # Even sys.exit() would only end this thread.
                self._failed(cause)


class _LoopListener(_FunctionListener):
    _task: asyncio.Task[None] | None = None

    def _start(self) -> None:
        if not self._callbacks.call_in_loop(self._spawn):
            self._draining = False

    def _spawn(self) -> None:
        self._task = asyncio.create_task(self._drain())

    async def _drain(self) -> None:
        while taken := self._take():
            # In a task of its own, a callback that is canceled cannot end the delivery.
            call = asyncio.create_task(self._call(taken[0]))
            try:
                await asyncio.wait([call])
            except asyncio.CancelledError:
                call.cancel()
                self._draining = False
                raise

    async def _call(self, value: Any) -> None:
        try:
            result = self._function(value)
            if inspect.isawaitable(result):
                await result
            self._failure = ""
        except Exception as cause:
            self._failed(cause)


class Inbox(Listener):
    """A listener from which a coroutine takes the values."""

    def __init__(self, callbacks: Callbacks) -> None:
        super().__init__(callbacks)
        self._loop, self._pid = asyncio.get_running_loop(), os.getpid()
        self._ready = asyncio.Event()

    def _start(self) -> None:
        if self._pid == os.getpid():
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(self._ready.set)

    def stop(self) -> None:
        super().stop()
        self._start()

    async def receive(self) -> list[Any]:
        """Return the next value, or nothing once the listener is stopped."""
        while not (taken := self._take()) and not self._stopped:
            await self._ready.wait()
            self._ready.clear()
        return taken


class Callbacks:
    """Creates the listeners of a client, and reports its background errors."""

    def __init__(
        self, on_error: Callable[[SuperClusterError], object] | None, in_loop: bool
    ) -> None:
        self.workers = Workers()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._loop_listeners: weakref.WeakSet[Listener] = weakref.WeakSet()
        self.owner: object = None
        """Kept alive for as long as anything can still report an error."""
        self._in_loop = in_loop
        self.hook: Listener = _ThreadListener(self, log_error, "logging", False)
        if on_error is not None:
            self.hook = self.listener(on_error, "on_error")

    def listener(
        self, function: Callable[[Any], object], label: str, sensitive: bool = False
    ) -> Listener:
        if not callable(function):
            raise TypeError(f"{label} must be a function")
        if self._in_loop:
            listener = _LoopListener(self, function, label, sensitive)
            with self.workers.lock:
                self._loop_listeners.add(listener)
            with contextlib.suppress(RuntimeError):  # No loop is running yet.
                self.use_running_loop()
            return listener
        if inspect.iscoroutinefunction(function):
            raise TypeError(f"{label} is a coroutine function, which requires an AsyncClient")
        return _ThreadListener(self, function, label, sensitive)

    def use_running_loop(self) -> None:
        """Move the callbacks to the running loop if theirs has ended, as after ``asyncio.run``."""
        loop = asyncio.get_running_loop()
        with self.workers.lock:
            if not (self._loop and self._loop.is_running()):
                self._loop = loop
                for listener in self._loop_listeners:
                    listener.resume()

    def call_in_loop(self, function: Callable[[], None]) -> bool:
        if self._loop:
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                self._loop.call_soon_threadsafe(function)
                return True
        return False

    def report(self, error: SuperClusterError) -> None:
        self.hook.push(error)

    def after_fork(self) -> None:
        self.workers, self._loop = Workers(), None
        self.hook.resume()

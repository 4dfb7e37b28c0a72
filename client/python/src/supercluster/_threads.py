"""Runs blocking calls for coroutines.

The default executor of the loop is not used. During an outage, the calls would occupy the threads
that resolve host names for the program, and would delay its exit.
"""

from __future__ import annotations

import asyncio
import contextlib
import contextvars
import os
import threading
from collections.abc import Callable
from concurrent.futures import Future

from ._background import Inherited, Thread
from ._transport import canceled
from ._workers import Workers
from .errors import SuperClusterError

_THREADS = 32
_workers = Workers(_THREADS)


def _after_fork() -> None:
    global _workers
    _workers = Workers(_THREADS)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


def start_thread(name: str, run: Callable[[], object]) -> None:
    """Start a thread for work that can last for any time, and so must not occupy the pool."""
    Thread(name, run).start()


async def in_thread[T](
    call: Callable[[], T], *, undo: Callable[[T], object] | None = None, finish: bool = False
) -> T:
    """Run ``call`` on another thread.

    If the task is canceled, the call makes no further attempt, and a result that arrives anyway
    is passed to ``undo``. With ``finish``, the call runs to its end regardless.
    """
    abandoned = threading.Event()
    result: Future[T] = Future()
    context = contextvars.copy_context()
    context.run(canceled.set, None if finish else abandoned)

    def run() -> None:
        if result.set_running_or_notify_cancel():
            try:
                result.set_result(context.run(call))
            except Inherited:
                raise
            except BaseException as error:
                result.set_exception(error)

    def discard() -> None:
        if undo and not result.cancelled() and not result.exception():
            with contextlib.suppress(SuperClusterError):
                undo(result.result())

    waiter = asyncio.wrap_future(result)
    _workers.submit(run)
    try:
        return await (asyncio.shield(waiter) if finish else waiter)
    except asyncio.CancelledError:
        abandoned.set()
        if undo:
            result.add_done_callback(lambda _: _workers.submit(discard))
        raise

"""Runs blocking calls for coroutines."""

from __future__ import annotations

import asyncio
import concurrent.futures
import contextlib
import contextvars
import threading
from collections.abc import Callable
from typing import TypeVar

from ._transport import canceled
from .errors import SuperClusterError

T = TypeVar("T")


async def in_thread(
    call: Callable[[], T], *, undo: Callable[[T], object] | None = None, finish: bool = False
) -> T:
    """Run ``call`` in the executor of the loop.

    If the task is canceled, the call makes no further attempt, and a result that arrives anyway
    is passed to ``undo``. With ``finish``, the call runs to its end regardless.
    """
    abandoned = threading.Event()
    result: concurrent.futures.Future[T] = concurrent.futures.Future()
    loop = asyncio.get_running_loop()

    def run() -> T:
        if not finish:
            canceled.set(abandoned)
        result.set_result(call())
        return result.result()

    def discard(done: concurrent.futures.Future[T]) -> None:
        if undo:
            with contextlib.suppress(SuperClusterError):
                undo(done.result())

    running = loop.run_in_executor(None, contextvars.copy_context().run, run)
    try:
        return await (asyncio.shield(running) if finish else running)
    except asyncio.CancelledError:
        abandoned.set()
        if undo:
            result.add_done_callback(
                lambda done: threading.Thread(target=discard, args=(done,)).start()
            )
        raise

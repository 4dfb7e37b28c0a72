"""Daemon threads that end in a forked child, also if gevent has made them greenlets."""

from __future__ import annotations

import contextlib
import os
import sys
import threading
from collections.abc import Callable
from typing import Any

_greenlets: set[Any] = set()
_inherited: set[Any] = set()


class Inherited(BaseException):
    """Ends a greenlet of the parent process. Handlers of BaseException must raise it again."""


def _current_greenlet() -> Any:
    monkey = sys.modules.get("gevent.monkey")
    if monkey and monkey.is_module_patched("threading"):
        return sys.modules["gevent"].getcurrent()
    return None


def end_if_inherited() -> None:
    """End a greenlet that was about to wake up at the fork, before its scheduled end arrives."""
    if _inherited and _current_greenlet() in _inherited:
        raise Inherited


class Thread(threading.Thread):
    def __init__(self, name: str, run: Callable[[], object]) -> None:
        super().__init__(target=run, name=f"supercluster-{name}", daemon=True)
        self._pid = os.getpid()

    def is_alive(self) -> bool:
        return self._pid == os.getpid() and super().is_alive()

    def run(self) -> None:
        if (greenlet := _current_greenlet()) is None:
            super().run()
            return
        _greenlets.add(greenlet)
        try:
            if self._pid == os.getpid():
                super().run()
        except Inherited:
            pass
        finally:
            _greenlets.discard(greenlet)
        # The child's threading module has forgotten this thread, and raises KeyError if it returns.
        while self._pid != os.getpid():
            _inherited.add(greenlet)
            with contextlib.suppress(Inherited):
                threading.Event().wait()


class Timer(Thread):
    def __init__(self, name: str, delay: float, run: Callable[[], object]) -> None:
        canceled = threading.Event()
        super().__init__(name, lambda: canceled.wait(delay) or run())
        self.cancel = canceled.set


def _after_fork() -> None:
    for greenlet in _greenlets - {_current_greenlet()}:
        _inherited.add(greenlet)
        sys.modules["gevent"].kill(greenlet, Inherited)  # This only schedules the exception.
    _greenlets.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)

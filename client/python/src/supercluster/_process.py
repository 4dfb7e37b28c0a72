"""Keeps clients working across ``fork``, and closes them when the interpreter exits."""

from __future__ import annotations

import atexit
import os
import threading
import weakref
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from ._session import Session

_EXIT_TIMEOUT = 2.0

_lock = threading.RLock()
_sessions: weakref.WeakSet[Session] = weakref.WeakSet()
_forking: list[Session] = []


def track(session: Session) -> None:
    with _lock:
        _sessions.add(session)


def _before_fork() -> None:
    # With these locks held, the child cannot inherit a message that is only partly applied.
    _lock.acquire()
    for session in list(_sessions):
        session.subscriptions.lock.acquire()
        _forking.append(session)


def _release() -> list[Session]:
    sessions = _forking.copy()
    _forking.clear()
    for session in sessions:
        session.subscriptions.lock.release()
    _lock.release()
    return sessions


def _in_child() -> None:
    for session in _release():
        session.after_fork()


def _at_exit() -> None:
    with _lock:
        sessions = list(_sessions)
    for session in sessions:
        session.close_at_exit(_EXIT_TIMEOUT)


atexit.register(_at_exit)
if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_parent=_release, after_in_child=_in_child)

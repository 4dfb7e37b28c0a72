"""Sends keys, locks and secrets to another member of the group that stores their namespace."""

from __future__ import annotations

import contextlib
import queue
import time
from collections.abc import Callable
from functools import partial

from ._background import Thread
from ._regions import Regions

SURVEY_TIMEOUT = 2.0
_INTERVAL = 1.0

# The answers to a survey, from the worst to the best.
_USELESS, _OTHER_WAITING, _OWN_WAITING, _OTHER_SERVING, _OWN = range(5)

Ask = Callable[[int], str | None]
"""Returns what a server says about the group: "serving", "waiting" or "". None is no answer."""


def about_keys(path: str) -> bool:
    return path.startswith(("/api/v1/kv/", "/api/v1/lease", "/api/v1/lock"))


def about_secrets(path: str) -> bool:
    return path.startswith("/api/v1/secrets/")


class Detour:
    """Safe for concurrent use. A race can only choose another server that has qualified."""

    def __init__(self, regions: Regions) -> None:
        self.server: int | None = None
        """The server of another region that gets the calls."""
        self.survives = False
        """Whether a server has said that a group stores the namespace."""
        self._regions = regions
        self._due = 0.0

    def choose(self, own: int, ask: Ask) -> int:
        """Return the server for an attempt. Check in the background whether ``own`` is back."""
        if (server := self.server) is None:
            return own
        if time.monotonic() >= self._due:
            self._due = time.monotonic() + SURVEY_TIMEOUT
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting.
                Thread("survey", lambda: self.survey(ask)).start()
        return server

    def survey(self, ask: Ask, timeout: float = SURVEY_TIMEOUT) -> None:
        """Ask all servers, and choose the best. Among equals, prefer the one in use."""
        regions, used, end = self._regions, self.server, time.monotonic() + timeout
        if not regions.may_span():
            return
        answers: queue.SimpleQueue[tuple[int, str | None]] = queue.SimpleQueue()
        pending = set(range(len(regions.servers)))
        best, chosen, survives = _USELESS, None, False

        def report(index: int) -> None:
            answers.put((index, ask(index)))

        with contextlib.suppress(RuntimeError, queue.Empty):
            for index in pending:
                Thread("survey", partial(report, index)).start()
            while pending and best != _OWN:
                index, state = answers.get(timeout=max(end - time.monotonic(), 0))
                pending.discard(index)
                survives |= bool(state)
                rank = _rank(state, regions.foreign(index))
                if rank > best or (rank == best and index == used):
                    best, chosen = rank, index
                settled = all(i != used and regions.foreign(i) for i in pending)
                if best == _OTHER_SERVING and settled:
                    break
        if pending and best == _USELESS and timeout < SURVEY_TIMEOUT:
            return  # The caller's deadline says nothing about the servers.
        self.server = chosen if best in (_OTHER_WAITING, _OTHER_SERVING) else None
        self.survives, self._due = survives, time.monotonic() + _INTERVAL


def _rank(state: str | None, foreign: bool) -> int:
    if foreign:
        return {"serving": _OTHER_SERVING, "waiting": _OTHER_WAITING}.get(state or "", _USELESS)
    if state is None:
        return _USELESS
    return _OWN_WAITING if state == "waiting" else _OWN

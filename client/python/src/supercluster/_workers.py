"""Daemon threads that are started on demand, and end when they are idle."""

from __future__ import annotations

import contextlib
import math
import threading
from collections import deque
from collections.abc import Callable

from ._background import Thread

_IDLE_SECONDS = 2.0


class Workers:
    """Below ``limit`` threads, a job never waits for another one. A job must not raise."""

    def __init__(self, limit: float = math.inf) -> None:
        self.lock = threading.RLock()
        """Guards the jobs, and the queues of listeners. Jobs run without it."""
        self._ready = threading.Condition(self.lock)
        self._jobs: deque[Callable[[], None]] = deque()
        self._free = self._threads = 0
        self._limit = limit

    def submit(self, job: Callable[[], None]) -> None:
        with self.lock:
            self._jobs.append(job)
            self._ready.notify()
            self._keep_one_free()

    def _keep_one_free(self) -> None:
        if self._jobs and not self._free and self._threads < self._limit:
            # If no thread can be started, the job waits for the next one that becomes free.
            with contextlib.suppress(RuntimeError):
                Thread("worker", self._work).start()
                self._free += 1
                self._threads += 1

    def _work(self) -> None:
        while True:
            with self.lock:
                self._ready.wait_for(lambda: self._jobs, _IDLE_SECONDS)
                self._free -= 1
                if not self._jobs:
                    self._threads -= 1
                    return
                job = self._jobs.popleft()
                self._keep_one_free()
            job()
            del job
            with self.lock:
                self._free += 1

"""The cache file, which lets a program start while every server is down."""

from __future__ import annotations

import contextlib
import hashlib
import json
import os
import tempfile
import threading
import time
from collections.abc import Callable
from contextlib import AbstractContextManager
from pathlib import Path
from typing import Any, NamedTuple

from ._background import Timer
from ._credentials import FilePath
from ._target import Entry, Selector, Target
from .errors import CacheError, SuperClusterError

_MAGIC = b"supercluster-cache 1 "
_RETENTION = 30 * 24 * 3600.0
_MAX_RELEASED = 10_000
AFTER_CHANGE = 1.0
WHILE_IDLE = 60.0


class Record(NamedTuple):
    """The stored state of one target."""

    entries: dict[str, Entry]
    epoch: str
    revision: int
    confirmed: float
    """A Unix time."""

    @classmethod
    def of(cls, target: Target) -> Record:
        age = time.monotonic() - target.confirmed()
        return cls(target.decodable, *target.position(), time.time() - age)


def encode(scope: dict[str, str], records: dict[Selector, Record]) -> bytes:
    targets = [
        {
            "target": selector.to_json(),
            "epoch": record.epoch,
            "revision": str(record.revision),
            "confirmed_unix_ms": int(record.confirmed * 1000),
            "entries": [entry.to_json() for entry in record.entries.values()],
        }
        for selector, record in records.items()
    ]
    body = json.dumps({**scope, "targets": targets}, separators=(",", ":")).encode()
    return _MAGIC + hashlib.sha256(body).hexdigest().encode() + b"\n" + body


class _ForeignError(ValueError):
    """The file is valid, but is not for this client."""


def decode(scope: dict[str, str], data: bytes) -> dict[Selector, Record]:
    """Parse a file, or raise ValueError."""
    header, _, rest = data.partition(b"\n")
    if not header.startswith(_MAGIC):
        raise ValueError("it is not a cache file of version 1")
    if header[len(_MAGIC) :] != hashlib.sha256(rest).hexdigest().encode():
        raise ValueError("its checksum does not match")
    try:
        body = json.loads(rest)
        if any((body.get(key) or "default") != value for key, value in scope.items()):
            raise _ForeignError("it belongs to another tenant or namespace, so nothing is cached")
        return {
            Selector.from_json(target["target"]): Record(
                {entry.name: entry for entry in map(Entry.from_json, target.get("entries") or ())},
                str(target.get("epoch", "")),
                int(target.get("revision", 0)),
                int(target["confirmed_unix_ms"]) / 1000,
            )
            for target in body.get("targets") or ()
        }
    except (TypeError, KeyError, AttributeError) as error:
        raise ValueError(f"its content is malformed: {error!r}") from error


class CacheFile:
    """Several processes can share a file: each keeps the targets that the others wrote.

    ``changed``, ``confirmed`` and ``release`` require the lock that guards the targets.
    """

    def __init__(
        self,
        path: FilePath,
        scope: dict[str, str],
        lock: AbstractContextManager[Any],
        report: Callable[[SuperClusterError], None],
    ) -> None:
        self._path = Path(path).absolute()
        self._scope = scope
        self._lock = lock
        self._report = report
        self._live: dict[Selector, Target] = {}
        self._released: dict[Selector, Record] = {}
        self._timer: Timer | None = None
        self._written = time.monotonic() - AFTER_CHANGE
        self._closed = False
        self._io = threading.RLock()
        """Guards the file and the following fields. It is acquired before ``_lock``."""
        self._stored: dict[Selector, Record] = {}
        self._version: tuple[int, int, int] | None = None
        self._problem = ""
        self._foreign = False

    def restore(self, selector: Selector) -> Target | None:
        """Return the stored state of a target, if there is one."""
        if self._version is None:
            with self._io:
                self._read()
        record = self._released.get(selector) or self._stored.get(selector)
        if record is None:
            return None
        target = Target(selector)
        target.entries = target.decodable = record.entries
        target.epoch, target.revision, target.from_cache = record.epoch, record.revision, True
        target.confirmed_before -= max(0.0, time.time() - record.confirmed)
        return target

    def changed(self, target: Target) -> None:
        self._live[target.selector] = target
        self._schedule()

    def confirmed(self) -> None:
        if time.monotonic() - self._written >= WHILE_IDLE:
            self._schedule()

    def release(self, target: Target) -> None:
        if self._live.pop(target.selector, None):
            self._released[target.selector] = Record.of(target)
            if len(self._released) > _MAX_RELEASED:
                del self._released[next(iter(self._released))]

    def close(self) -> None:
        self._closed = True
        if timer := self._timer:
            timer.cancel()
        self._write()

    def after_fork(self) -> None:
        self._io, self._timer = threading.RLock(), None

    def _schedule(self) -> None:
        if self._timer is None and not self._closed:
            timer = Timer("cache", self._written + AFTER_CHANGE - time.monotonic(), self._write)
            with contextlib.suppress(RuntimeError):  # The interpreter is exiting.
                timer.start()
                self._timer = timer

    def _stat(self) -> tuple[int, int, int]:
        stat = self._path.stat()
        return stat.st_ino, stat.st_mtime_ns, stat.st_size

    def _read(self) -> None:
        """Read the file if it has changed."""
        version = (0, 0, 0)
        try:
            version = self._stat()
            if version != self._version:
                self._stored = decode(self._scope, self._path.read_bytes())
        except FileNotFoundError:
            pass
        except (OSError, ValueError) as error:
            self._foreign |= isinstance(error, _ForeignError)
            if version != self._version:
                self._fail(f"ignoring the cache file {self._path}: {error}")
        self._version = version

    def _write(self) -> None:
        with self._io:
            with self._lock:
                self._timer, self._written = None, time.monotonic()
                ours = self._released | {key: Record.of(t) for key, t in self._live.items()}
                oldest = time.time() - _RETENTION
            if not ours:
                return
            self._read()
            if self._foreign:
                return
            records = {key: r for key, r in self._stored.items() if r.confirmed > oldest}
            for key, record in ours.items():
                other = records.get(key)
                # Another process can be ahead of this one. If its record is much older than this
                # one, the region itself is at the lower revision.
                ahead = other and other.epoch == record.epoch and other.revision > record.revision
                if not (other and ahead and other.confirmed > record.confirmed - WHILE_IDLE):
                    records[key] = record
            try:
                self._replace(encode(self._scope, records))
                self._stored, self._version, self._problem = records, self._stat(), ""
            except OSError as error:
                self._fail(f"cannot write the cache file {self._path}: {error.strerror}")

    def _replace(self, data: bytes) -> None:
        directory = self._path.parent
        directory.mkdir(mode=0o700, parents=True, exist_ok=True)
        descriptor, temporary = tempfile.mkstemp(dir=directory, prefix=f".{self._path.name}.")
        try:
            # Without a buffer, a child that is forked at this moment has nothing to flush.
            with open(descriptor, "wb", buffering=0) as file:
                remaining = memoryview(data)
                while remaining:
                    remaining = remaining[file.write(remaining) :]
                os.fsync(descriptor)
            os.replace(temporary, self._path)
        except OSError:
            Path(temporary).unlink(missing_ok=True)
            raise

    def _fail(self, problem: str) -> None:
        if problem != self._problem:
            self._problem = problem
            self._report(CacheError(problem))

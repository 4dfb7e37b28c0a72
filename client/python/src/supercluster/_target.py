"""The local copy of one subscription target, and the messages that update it."""

from __future__ import annotations

import math
import time
import weakref
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any, NamedTuple

from .errors import SuperClusterError, from_json

if TYPE_CHECKING:
    from .handle import Handle

MAX_AGE = 5.0


class Selector(NamedTuple):
    """The records that a target selects. Handles with equal selectors share a target."""

    kind: str
    names: tuple[str, ...] = ()
    prefix: str = ""
    raw: bool = False
    expand_region: bool = False
    port: str = ""
    tag: str = ""
    zone: str = ""

    @property
    def cacheable(self) -> bool:
        return self.kind != "secret"

    def to_json(self) -> dict[str, Any]:
        return {key: value for key, value in zip(self._fields, self, strict=True) if value}

    @classmethod
    def from_json(cls, body: dict[str, Any]) -> Selector:
        fields = {key: body[key] for key in cls._fields if key in body}
        return cls(**{**fields, "names": tuple(body.get("names", ()))})


class Entry(NamedTuple):
    """One record, as the server sent it."""

    name: str
    revision: int
    format: str
    value: str
    error: str = ""
    deleted: bool = False
    override: bool = False

    def same_value(self, other: Entry | None) -> bool:
        return other is not None and self[2:6] == other[2:6]

    def to_json(self) -> dict[str, Any]:
        body = {"name": self.name, "revision": str(self.revision), "format": self.format}
        optional = {"error": self.error, "override": self.override}
        return {**body, "value": self.value, **{k: v for k, v in optional.items() if v}}

    @classmethod
    def from_json(cls, body: dict[str, Any]) -> Entry:
        return cls(
            str(body["name"]),
            int(body.get("revision", 0)),
            str(body.get("format", "")),
            str(body.get("value", "")),
            str(body.get("error", "")),
            bool(body.get("deleted")),
            bool(body.get("override")),
        )


class Update(NamedTuple):
    """A change to one target."""

    replace: bool
    entries: list[Entry]
    revision: int
    error: SuperClusterError | None = None
    source_age_ms: int | None = None


class Message(NamedTuple):
    """A complete message, with its updates by the index of their target."""

    updates: dict[int, list[Update]]
    revision: int
    epoch: str
    age: float
    behind: bool
    """Whether the server is still replaying changes that the targets have missed."""

    @property
    def stale(self) -> bool:
        """Whether the server may have missed changes."""
        return self.age > MAX_AGE


def messages(lines: Iterable[dict[str, Any]], targets: int) -> Iterator[Message]:
    """Join the lines of a stream into complete messages. An incomplete one is discarded."""
    updates: dict[int, list[Update]] = {}
    for line in lines:
        for body in line.get("updates") or ():
            index = int(body.get("target", 0))
            if not 0 <= index < targets:
                raise ValueError(f"it has an update for the unknown target {index}")
            update = Update(
                bool(body.get("replace")),
                [Entry.from_json(entry) for entry in body.get("entries") or ()],
                int(body.get("revision", 0)),
                from_json(body["error"]) if body.get("error") else None,
                None if body.get("source_age_ms") is None else int(body["source_age_ms"]),
            )
            updates.setdefault(index, []).append(update)
        if not line.get("more"):
            age = int(line.get("age_ms", 0)) / 1000
            revision, epoch = int(line.get("revision", 0)), str(line.get("epoch", ""))
            yield Message(updates, revision, epoch, age, bool(line.get("behind")))
            updates = {}


@dataclass
class Progress:
    """How far a stream has come. Its targets share it, so a heartbeat takes constant time."""

    epoch: str = ""
    revision: int = 0
    confirmed: float | None = None
    """The monotonic time at which the data was last known to be current, if it has caught up."""

    def advance(self, message: Message) -> None:
        if not message.behind:
            self.confirmed = time.monotonic() - message.age
        if message.revision:
            self.epoch, self.revision = message.epoch, message.revision


class Target:
    """The entries and the position of one target. The lock of its Subscriptions guards it."""

    def __init__(self, selector: Selector) -> None:
        self.selector = selector
        self.entries: dict[str, Entry] = {}
        """Replaced on each change, and never modified."""
        self.decodable = self.entries
        """The last entries that the handles could decode, for the cache file."""
        self.epoch = ""
        self.revision = 0
        self.progress = Progress()
        self.confirmed_before = time.monotonic()
        """The confirmation that applies until ``progress`` has one."""
        self.source = math.inf
        """When the region last confirmed its copy from another region, if that copy is old."""
        self.error: SuperClusterError | None = None
        self.from_cache = False
        self.writes = 0
        """How many of the client's own writes the copy is known to include."""
        self.handles: weakref.WeakSet[Handle[Any]] = weakref.WeakSet()

    def position(self) -> tuple[str, int]:
        """Return the epoch and the revision up to which the copy is complete."""
        if self.progress.revision > self.revision:
            return self.progress.epoch, self.progress.revision
        return self.epoch, self.revision

    def confirmed(self) -> float:
        """Return the monotonic time at which the copy was last known to be current."""
        confirmed = self.progress.confirmed
        return min(self.confirmed_before if confirmed is None else confirmed, self.source)

    def undone_by(self, message: Message, updates: list[Update]) -> bool:
        """Whether a stale server would replace the state from the cache file with an older one."""
        return (
            self.from_cache
            and message.stale
            and not updates[-1].error
            and message.epoch == self.epoch
            and max(message.revision, updates[-1].revision) < self.revision
        )

    def follow(self, progress: Progress) -> None:
        """Keep the position reached so far, and advance with another stream from now on."""
        self.epoch, self.revision = self.position()
        self.confirmed_before = self.confirmed()
        self.progress, self.source = progress, math.inf

    def request(self) -> dict[str, Any]:
        """Return the target as it appears in a request that resumes it."""
        body = self.selector.to_json()
        epoch, revision = self.position()
        if revision and not self.from_cache:
            body.update(epoch=epoch, revision=str(revision))
        return body

    def apply(self, updates: list[Update], epoch: str) -> set[str]:
        """Apply the updates of a message, and return the names that they may have changed."""
        entries, touched = dict(self.entries), set[str]()
        for update in updates:
            if (age := update.source_age_ms) is not None:
                self.source = time.monotonic() - age / 1000 if age else math.inf
            if update.replace:
                touched.update(entries)
                entries = {}
            for entry in update.entries:
                touched.add(entry.name)
                if entry.deleted:
                    entries.pop(entry.name, None)
                else:
                    entries[entry.name] = entry
        self.entries, self.epoch, self.revision = entries, epoch, updates[-1].revision
        return touched

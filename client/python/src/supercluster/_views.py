"""Views, which derive the value of a handle from the entries of its target."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from ._frozen import FrozenDict, freeze
from ._target import Entry, Target
from .errors import DecodeError, NotFoundError, SuperClusterError

Problems = list[SuperClusterError]


class _Missing:
    def __repr__(self) -> str:
        return "<no default>"


MISSING: Any = _Missing()


class View:
    """The lock that guards the target also guards its views."""

    sensitive = False
    """Whether errors must not repeat what a callback says, because it may quote the value."""

    def __init__(self, label: str) -> None:
        self.label = label
        self.value: Any = MISSING
        self.revision = 0
        self.exists = False
        self.error: SuperClusterError | None = None
        self.accepted: dict[str, Entry] = {}
        """The entries from which the value was decoded."""

    def covers(self, name: str) -> bool:
        """Whether the value depends on an entry of the target."""
        return True

    def start(self, target: Target) -> Problems:
        """Compute the first value, or raise the reason why there is none."""
        _, problems = self.update(target, set(target.entries))
        if self.value is MISSING:
            self.error = None  # The view can be started again.
            raise problems[0]
        return problems

    def update(self, target: Target, touched: set[str]) -> tuple[bool, Problems]:
        """Return whether the value has changed, and the errors that are new."""
        raise NotImplementedError

    def _fail(self, error: SuperClusterError) -> tuple[bool, Problems]:
        repeated = str(error) == str(self.error)
        self.error = error
        return False, [] if repeated else [error]


class EntryView(View):
    """The value of one entry."""

    def __init__(self, name: str, decode: Callable[[Entry], Any], default: Any = MISSING) -> None:
        super().__init__(name)
        self._decode = decode
        self._default = freeze(default)

    def update(self, target: Target, touched: set[str]) -> tuple[bool, Problems]:
        entry = target.entries.get(self.label)
        self.exists = entry is not None
        if entry is None:
            return self._missing(target)
        changed = not entry.same_value(self.accepted.get(self.label))
        if changed:
            try:
                self.value = self._decode(entry)
            except DecodeError as error:
                return self._fail(error)
        self.accepted, self.error = target.entries, None
        self.revision = entry.revision or target.revision
        return changed, []

    def _missing(self, target: Target) -> tuple[bool, Problems]:
        if self._default is MISSING:
            hint = "create it, or pass default=" if self.value is MISSING else ""
            return self._fail(NotFoundError(f"the entry {self.label} does not exist", hint=hint))
        changed = bool(self.accepted)
        if changed:
            self.revision = target.revision
        self.value, self.accepted, self.error = self._default, {}, None
        return changed, []


class PrefixView(View):
    """The values of all entries of a target, by name. Only changed entries are decoded again."""

    def __init__(self, label: str, decode: Callable[[Entry], Any]) -> None:
        super().__init__(label)
        self.value = FrozenDict[Any]()
        self._decode = decode
        self._errors: dict[str, SuperClusterError] = {}

    def update(self, target: Target, touched: set[str]) -> tuple[bool, Problems]:
        values, accepted = FrozenDict(self.value), dict(self.accepted)
        changed, problems = False, Problems()
        for name in sorted(touched):
            entry, previous_error = target.entries.get(name), self._errors.pop(name, None)
            if entry is None:
                if accepted.pop(name, None):
                    dict.__delitem__(values, name)
                    changed = True
                continue
            try:
                if not entry.same_value(accepted.get(name)):
                    dict.__setitem__(values, name, self._decode(entry))
                    changed = True
                accepted[name] = entry
            except DecodeError as error:
                self._errors[name] = error
                if str(error) != str(previous_error):
                    problems.append(error)
        if changed:
            self.value = values
        self.accepted, self.revision, self.exists = accepted, target.revision, bool(target.entries)
        self.error = next(iter(self._errors.values()), None)
        return changed, problems

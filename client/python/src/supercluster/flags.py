"""Feature flags, evaluated in process."""

from __future__ import annotations

import copy
import json
from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Any, Literal

from ._conditions import Context
from ._decode import Decoder
from ._evaluation import Definition, value_type
from ._frozen import freeze
from ._target import Target
from ._views import MISSING, PrefixView, Problems, View
from .handle import Handle, Status

_NO_CONTEXT: Context = {}

decode_definition = Decoder(decode=Definition)


@dataclass(frozen=True, slots=True)
class Evaluation[T]:
    """The value of a flag for one context, and how it was chosen."""

    value: T
    variant: str | None
    """None if the value is the fallback."""
    reason: str
    """``STATIC``, ``DEFAULT``, ``TARGETING_MATCH``, ``SPLIT``, ``DISABLED`` or ``ERROR``."""
    rule: str = ""
    """The name of the rule that matched."""
    error_code: Literal["FLAG_NOT_FOUND", "TYPE_MISMATCH"] | None = None


def _as_type_of(fallback: Any, value: Any, flag_type: str) -> Any:
    """Return the value with the type of the fallback, or MISSING if it has another type."""
    if type(value) is type(fallback) or fallback is None:
        return value
    if flag_type != value_type(fallback):
        return MISSING
    if isinstance(fallback, float):
        return float(value)
    if flag_type == "number":
        return int(value) if value == int(value) else MISSING
    return value


def _evaluate[T](flag: Definition | None, fallback: T, context: Context | None) -> Evaluation[T]:
    if flag is None:
        return Evaluation(fallback, None, "ERROR", error_code="FLAG_NOT_FOUND")
    outcome = flag.evaluate(context or _NO_CONTEXT)
    value = _as_type_of(fallback, outcome.value, flag.type)
    if value is MISSING:
        return Evaluation(fallback, None, "ERROR", error_code="TYPE_MISMATCH")
    return Evaluation(value, outcome.variant, outcome.reason, outcome.rule)


class _FlagView(View):
    """The value of one flag for a fixed context."""

    def __init__(self, name: str, fallback: Any, context: Context | None) -> None:
        super().__init__(f"the flag {name}")
        self._name, self._fallback = name, freeze(fallback)
        self._context = copy.deepcopy(dict(context or {}))
        self._definitions = PrefixView(name, decode_definition)

    def covers(self, name: str) -> bool:
        return name == self._name

    def update(self, target: Target, touched: set[str]) -> tuple[bool, Problems]:
        # The handle of all flags reports invalid definitions, and provides the cache file.
        self._definitions.update(target, touched & {self._name})
        flag = self._definitions.value.get(self._name)
        value = _evaluate(flag, self._fallback, self._context).value
        changed = self.value is MISSING or json.dumps(value) != json.dumps(self.value)
        entry = self._definitions.accepted.get(self._name)
        self.value, self.exists = value, self._name in target.entries
        self.revision = entry.revision if entry else self.revision
        return changed, []


class Flags:
    """The flags of a namespace or a prefix. Evaluation never fails, blocks or does I/O.

    The type of ``fallback`` is the type that the caller expects: bool, str, int, float, or a dict
    or list. The fallback is returned if the flag does not exist or has another type. None accepts
    any type.
    """

    __slots__ = ("_all",)

    def __init__(self, definitions: Handle[Mapping[str, Definition]]) -> None:
        self._all = definitions

    def get[T](self, name: str, fallback: T, context: Context | None = None) -> T:
        """Return the value of a flag for a context, such as ``{"targetingKey": user_id}``."""
        flag = self._all.value.get(name)
        if flag is None:
            return fallback
        value = _as_type_of(fallback, flag.evaluate(context or _NO_CONTEXT).value, flag.type)
        return fallback if value is MISSING else value

    def details[T](self, name: str, fallback: T, context: Context | None = None) -> Evaluation[T]:
        """Return the value of a flag with its variant and the reason."""
        return _evaluate(self._all.value.get(name), fallback, context)

    def overrides(self) -> list[str]:
        """Return the names of the flags for which the region serves a temporary override."""
        return self._all.overrides()

    def watch[T](self, name: str, fallback: T, context: Context | None = None) -> Handle[T]:
        """Return a handle for one flag and context, which is evaluated only when it changes."""
        owner = self._all._owner
        view = _FlagView(name, fallback, context)
        return owner.attach(self._all._target, lambda target: Handle(owner, target, view))

    def names(self) -> list[str]:
        """Return the sorted names of the flags."""
        return sorted(self._all.value)

    def status(self) -> Status:
        """Return how current the flags are."""
        return self._all.status()

    def on_change(self, callback: Callable[[list[str]], object]) -> Callable[[], None]:
        """Call ``callback`` with the names of the flags that were changed, created or deleted."""
        callbacks = self._all._owner.callbacks
        callbacks.listener(callback, "the callback")  # Rejects what this client cannot call.
        known: Mapping[str, Definition]

        def compare(current: Mapping[str, Definition]) -> object:
            nonlocal known
            previous, known = known, current
            names = previous.keys() | current.keys()
            return callback(sorted(n for n in names if previous.get(n) is not current.get(n)))

        with callbacks.workers.lock:
            known = self._all.value
            return self._all.on_change(compare)

    def on_connection_change(self, callback: Callable[[bool], object]) -> Callable[[], None]:
        """Call ``callback`` whenever ``status().connected`` changes."""
        return self._all.on_connection_change(callback)

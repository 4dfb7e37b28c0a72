"""The conditions of flag rules, as specified in the flag evaluation reference."""

from __future__ import annotations

import contextlib
import datetime
import decimal
import enum
import math
import operator
import re
import uuid
from collections.abc import Callable, Mapping
from typing import Any

Context = Mapping[str, Any]
Test = Callable[[Any], bool]

_IDENTIFIERS = r"[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*"
_VERSION = re.compile(
    rf"v?([0-9]{{1,15}}(?:\.[0-9]{{1,15}}){{0,2}})(?:-({_IDENTIFIERS}))?(?:\+{_IDENTIFIERS})?"
)
_LISTS = (list, tuple, set, frozenset)
_PLAIN = frozenset((str, int, float, bool, type(None)))


def _as_json(value: Any) -> Any:
    """Convert the standard types that JSON represents as strings or numbers."""
    if type(value) in _PLAIN:
        return value
    if isinstance(value, enum.Enum):
        return _as_json(value.value)
    if isinstance(value, uuid.UUID):
        return str(value)
    if isinstance(value, datetime.datetime) and value.utcoffset() is not None:
        with contextlib.suppress(OverflowError):  # datetime.min and max may have no UTC form.
            utc = value.astimezone(datetime.UTC)
            return utc.isoformat(timespec="milliseconds").replace("+00:00", "Z")
    if isinstance(value, datetime.date):
        return value.isoformat()
    if isinstance(value, decimal.Decimal):
        return float(value) if value.is_finite() else None
    return value


def attribute(context: Context, name: str) -> Any:
    """Return an attribute of a context, or None if it does not exist."""
    if name in context:
        return _as_json(context[name])
    value: Any = context
    for key in name.split("."):
        if not isinstance(value, Mapping):
            return None
        value = value.get(key)
    return _as_json(value)


def number(value: Any) -> float | None:
    """Return a number as a 64-bit float. Booleans are not numbers."""
    if isinstance(value, bool) or not isinstance(value, (int, float)):
        return None
    try:
        return float(value)
    except OverflowError:
        return math.inf if value > 0 else -math.inf


def version(value: Any) -> tuple[Any, ...] | None:
    """Return a key that sorts like the version, or None if the value is not a version."""
    match = _VERSION.fullmatch(value) if isinstance(value, str) else None
    if match is None:
        return None
    numbers = [*map(int, match[1].split(".")), 0, 0][:3]
    prerelease = [
        (0, len(part.lstrip("0")), part.lstrip("0")) if part.isdigit() else (1, 0, part)
        for part in (match[2].split(".") if match[2] else ())
    ]
    return numbers, not prerelease, prerelease


def _member(value: Any) -> Any:
    """Return a key under which ``True``, ``1`` and ``"1"`` differ, or None for other types."""
    if isinstance(value, bool):
        return (value,)
    return value if isinstance(value, str) else number(value)


def _in(operand: Any) -> Test:
    if not isinstance(operand, list) or None in (members := frozenset(map(_member, operand))):
        raise ValueError("must be a list of strings, numbers and booleans")
    return lambda item: _member(item) in members


def _text(matches: Callable[[str, str], bool]) -> Callable[[Any], Test]:
    def build(operand: Any) -> Test:
        if not isinstance(operand, list) or not all(isinstance(text, str) for text in operand):
            raise ValueError("must be a list of strings")
        return lambda item: isinstance(item, str) and any(matches(item, text) for text in operand)

    return build


def _ordered(
    key: Callable[[Any], Any], compare: Callable[[Any, Any], bool]
) -> Callable[[Any], Test]:
    def build(operand: Any) -> Test:
        if (bound := key(operand)) is None:
            raise ValueError(f"must be a {key.__name__}")
        return lambda item: (value := key(item)) is not None and compare(value, bound)

    return build


_OPERATORS: dict[str, Callable[[Any], Test]] = {
    "in": _in,
    "not_in": _in,
    "starts_with": _text(str.startswith),
    "ends_with": _text(str.endswith),
    "contains": _text(operator.contains),
    "at_least": _ordered(number, operator.ge),
    "less_than": _ordered(number, operator.lt),
    "version_at_least": _ordered(version, operator.ge),
    "version_less_than": _ordered(version, operator.lt),
}


def reject_unknown(body: Any, known: set[str], what: str) -> None:
    if not isinstance(body, dict):
        raise ValueError(f"{what} must be an object")
    if unknown := body.keys() - known:
        raise ValueError(f"{what} has the unknown field {min(unknown)!r}")


class Condition:
    """Tests one attribute. The constructor raises ValueError if the definition is invalid."""

    def __init__(self, body: Any) -> None:
        reject_unknown(body, {"attribute", "exists", *_OPERATORS}, "a condition")
        self._attribute = body.get("attribute")
        if not self._attribute or not isinstance(self._attribute, str):
            raise ValueError("a condition must have an attribute")
        self._exists = body.get("exists")
        if not isinstance(self._exists, bool | None):
            raise ValueError("exists must be a boolean")
        self._tests: list[tuple[Test, bool]] = []
        for name, build in _OPERATORS.items():
            if body.get(name) not in (None, "", []):
                try:
                    self._tests.append((build(body[name]), name != "not_in"))
                except ValueError as error:
                    raise ValueError(f"{name} {error}") from None
        if not self._tests and self._exists is None:
            raise ValueError("a condition must have an operator")

    def matches(self, context: Context) -> bool:
        value = attribute(context, self._attribute)
        if value is None:
            return self._exists is False and not self._tests
        if self._exists is False:
            return False
        items = [*map(_as_json, value)] if isinstance(value, _LISTS) else (value,)
        return all(any(map(test, items)) is expected for test, expected in self._tests)

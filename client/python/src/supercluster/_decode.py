"""Turns the text of an entry into the value that the caller asked for."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any, NoReturn

from ._convert import converter
from ._target import Entry
from .errors import DecodeError

_MAX_REASON = 500


def _reject_constant(name: str) -> NoReturn:
    raise ValueError(f"{name} is not valid JSON")


_JSON = json.JSONDecoder(parse_constant=_reject_constant)


def parse(entry: Entry) -> Any:
    """Parse the text of an entry as JSON."""
    if entry.error:
        raise ValueError(entry.error)
    return _JSON.decode(entry.value.removeprefix("\ufeff"))


def failure(name: str, cause: BaseException) -> DecodeError:
    """Describe why an entry was rejected."""
    reason = str(cause)[:_MAX_REASON]
    if isinstance(cause, json.JSONDecodeError):
        reason = f"it is not JSON: {reason}"
    elif type(cause) is not ValueError:
        reason = f"{type(cause).__name__}: {reason}"
    error = DecodeError(f"cannot decode {name}: {reason}")
    error.__cause__ = cause
    return error


class Decoder:
    """Applies the options ``type``, ``decode`` and ``raw``. ``default`` hints at the type."""

    def __init__(
        self,
        type: Any = Any,
        decode: Callable[[Any], Any] | None = None,
        raw: bool = False,
        default: Any = None,
    ) -> None:
        if raw and type not in (Any, str):
            raise TypeError("raw=True returns text, so it cannot be combined with type=")
        if decode is not None and not callable(decode):
            raise TypeError("decode= must be a function")
        self.raw = raw
        self._decode = decode
        # A function without a type receives plain dicts and lists, which it may modify.
        self._convert = None if decode and type is Any else converter(type)
        self._tries_text = type is Any and decode is not None
        untyped = type is Any and decode is None and isinstance(default, str | None)
        self._keeps_text = type in (str, str | None) or untyped

    def convert(self, value: Any) -> Any:
        """Convert a JSON value. The function of the caller can raise any exception."""
        if self._convert:
            value = self._convert(value, "value")
        return self._decode(value) if self._decode else value

    def __call__(self, entry: Entry) -> Any:
        """Decode an entry, or raise DecodeError."""
        is_text = self.raw or (entry.format == "text" and self._keeps_text)
        try:
            if self._tries_text and entry.format == "text" and not (is_text or entry.error):
                return self._text_or_json(entry)
            return self.convert(entry.value if is_text and not entry.error else parse(entry))
        except (Exception, SystemExit) as cause:
            raise failure(entry.name, cause) from cause

    def _text_or_json(self, entry: Entry) -> Any:
        """Pass the text to the function, and its JSON value if the function rejects the text."""
        try:
            return self.convert(entry.value)
        except Exception as rejection:
            try:
                value = parse(entry)
            except ValueError:
                raise rejection from None
        return self.convert(value)

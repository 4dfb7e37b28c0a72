"""Layered configuration: defaults < shared < service < region."""

from __future__ import annotations

import dataclasses
import enum
import json
from collections.abc import Mapping
from typing import Any, Literal, TypeVar

from ._decode import Decoder, failure, parse
from ._target import Entry, Selector, Target
from ._views import Problems, View
from .errors import InvalidError
from .handle import Handle

T_co = TypeVar("T_co", covariant=True)

Layer = Literal["defaults", "shared", "service", "region"]


def encodable(value: Any) -> Any:
    """The ``default`` function of ``json.dumps`` for the types that ``type=`` can produce."""
    if dataclasses.is_dataclass(value) and not isinstance(value, type):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    if isinstance(value, enum.Enum):
        return value.value
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"{type(value).__name__} has no JSON form")


def merge(lower: Any, upper: Any) -> Any:
    """Merge objects recursively. Any other value replaces the lower one, and null sets nothing."""
    if not isinstance(upper, dict):
        return upper
    merged = dict(lower) if isinstance(lower, dict) else {}
    for key, value in upper.items():
        if value is not None:
            merged[key] = merge(merged.get(key), value)
    return merged


def _has(value: Any, path: tuple[str, ...]) -> bool:
    for key in path:
        if not isinstance(value, dict) or value.get(key) is None:
            return False
        value = value[key]
    return True


def _parse_layer(entry: Entry) -> dict[str, Any]:
    value = parse(entry) if entry.error or entry.value.strip("\ufeff \t\r\n") else None
    if not isinstance(value, dict | None):
        raise ValueError("a layer must be an object")
    return value or {}


class LayersView(View):
    """Merges the layers. If one of them is invalid, the whole value stays as it was."""

    def __init__(self, defaults: Any, names: dict[Layer, str | None], decoder: Decoder) -> None:
        self._names = {layer: name for layer, name in names.items() if name is not None}
        super().__init__("the layers " + ", ".join(self._names.values()))
        self._decoder = decoder
        self._base: dict[Layer, Any] = {}
        if defaults is not None:
            self._base["defaults"] = json.loads(json.dumps(defaults, default=encodable))
            if not isinstance(self._base["defaults"], dict):
                raise InvalidError("defaults must be a mapping or a dataclass")
        self._canonical = ""
        self.sources: tuple[Any, dict[Layer, Any]] = ({}, {})
        """The merged JSON value, and its layers in ascending order."""

    def selector(self) -> Selector:
        names = tuple(dict.fromkeys(self._names.values()))
        return Selector("config", names, expand_region=any("{region}" in name for name in names))

    def update(self, target: Target, touched: set[str]) -> tuple[bool, Problems]:
        self.exists = bool(target.entries)
        layers, culprit = dict(self._base), self.label
        try:
            for layer, culprit in self._names.items():
                if entry := target.entries.get(culprit):
                    layers[layer] = _parse_layer(entry)
            culprit = self.label
            merged: Any = {}
            for value in layers.values():
                merged = merge(merged, value)
            canonical = json.dumps(merged, sort_keys=True)
            changed = canonical != self._canonical
            if changed:
                self.value = self._decoder.convert(json.loads(json.dumps(merged)))
        except (Exception, SystemExit) as cause:
            return self._fail(failure(culprit, cause))
        self._canonical, self.sources = canonical, (merged, layers)
        self.accepted, self.revision, self.error = target.entries, target.revision, None
        return changed, []


class LayeredHandle(Handle[T_co]):
    """A handle for merged layers."""

    __slots__ = ()
    _view: LayersView

    def origin(self, *path: str) -> Layer | None:
        """Return the highest layer that sets a path of keys, or None if the value lacks it."""
        merged, layers = self._view.sources
        if not _has(merged, path):
            return None
        return next((layer for layer in reversed(layers) if _has(layers[layer], path)), None)

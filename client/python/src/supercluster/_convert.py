"""Checks JSON values against type annotations, and builds dataclasses from them.

Nothing is coerced: ``"1"`` and ``true`` are not integers. Errors name the path and the types,
but never the value.
"""

from __future__ import annotations

import dataclasses
import enum
import types
import typing
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from ._frozen import FrozenDict, FrozenList, freeze

Converter = Callable[[Any, str], Any]
"""Converts the value at a path, or raises ValueError."""

_JSON_NAMES: dict[Any, str] = {
    type(None): "null",
    bool: "a boolean",
    int: "an integer",
    float: "a number",
    str: "a string",
    list: "a list",
    dict: "an object",
}


def _mismatch(value: Any, path: str, expected: str) -> ValueError:
    return ValueError(f"{path} must be {expected}, but is {_JSON_NAMES[type(value)]}")


def _expect(value: Any, path: str, expected: type) -> None:
    if type(value) is not expected:
        raise _mismatch(value, path, _JSON_NAMES[expected])


def converter(annotation: Any, classes: dict[type, Converter] | None = None) -> Converter:
    """Return the converter for an annotation, or raise TypeError if it is not supported.

    ``classes`` holds the dataclasses that are already known, since they can be recursive.
    """
    classes = {} if classes is None else classes
    origin, args = typing.get_origin(annotation) or annotation, typing.get_args(annotation)
    if origin is Any or origin is object:
        return lambda value, _path: freeze(value)
    if origin in (None, type(None), bool, int, float, str):
        return _scalar(origin or type(None))
    if origin in (list, Sequence):
        return _sequence(FrozenList, converter(args[0] if args else Any, classes))
    if origin is tuple and (not args or args[1:] == (...,)):
        return _sequence(tuple, converter(args[0] if args else Any, classes))
    if origin in (dict, Mapping) and (not args or args[0] is str):
        return _mapping(converter(args[1] if args else Any, classes))
    if origin in (typing.Union, types.UnionType):
        return _union([converter(arg, classes) for arg in args])
    if origin is typing.Literal:
        return _choice([(arg, arg) for arg in args])
    if isinstance(origin, type) and issubclass(origin, enum.Enum):
        return _choice([(member.value, member) for member in origin])
    if isinstance(origin, type) and dataclasses.is_dataclass(origin):
        return classes.get(origin) or _dataclass(origin, classes)
    raise TypeError(f"type= does not support {annotation!r}; pass a function as decode= instead")


def _scalar(expected: type) -> Converter:
    def convert(value: Any, path: str) -> Any:
        if expected is float and type(value) is int:
            return float(value)
        if expected is int and type(value) is float and value.is_integer():
            return int(value)
        _expect(value, path, expected)
        return value

    return convert


def _sequence(build: Callable[[Any], Any], item: Converter) -> Converter:
    def convert(value: Any, path: str) -> Any:
        _expect(value, path, list)
        return build(item(each, f"{path}[{index}]") for index, each in enumerate(value))

    return convert


def _mapping(item: Converter) -> Converter:
    def convert(value: Any, path: str) -> Any:
        _expect(value, path, dict)
        return FrozenDict({key: item(each, f"{path}.{key}") for key, each in value.items()})

    return convert


def _union(options: list[Converter]) -> Converter:
    def convert(value: Any, path: str) -> Any:
        problems = []
        for option in options:
            try:
                return option(value, path)
            except ValueError as problem:
                problems.append(str(problem))
        raise ValueError(", or ".join(problems))

    return convert


def _choice(choices: list[tuple[Any, Any]]) -> Converter:
    def convert(value: Any, path: str) -> Any:
        for literal, result in choices:
            if type(literal) is type(value) and literal == value:
                return result
        raise ValueError(f"{path} must be one of {[literal for literal, _ in choices]}")

    return convert


def _dataclass(cls: type, classes: dict[type, Converter]) -> Converter:
    fields: dict[str, Converter] = {}
    required: list[str] = []

    def convert(value: Any, path: str) -> Any:
        _expect(value, path, dict)
        for name in required:
            if name not in value:
                raise ValueError(f"{path}.{name} is missing")
        present = fields.keys() & value.keys()
        return cls(**{name: fields[name](value[name], f"{path}.{name}") for name in present})

    classes[cls] = convert
    hints = typing.get_type_hints(cls)
    for field in dataclasses.fields(cls):
        if field.init:
            fields[field.name] = converter(hints[field.name], classes)
            if field.default is field.default_factory is dataclasses.MISSING:
                required.append(field.name)
    return convert

"""Read-only JSON values, which every reader of a handle can share.

They are subclasses of dict and list, so they compare equal to plain values, ``json.dumps``
accepts them, and reading them is as fast. Copies of them are plain and mutable.
"""

from __future__ import annotations

from typing import Any, NoReturn, TypeVar

V = TypeVar("V")


def _refuse(*_args: Any, **_kwargs: Any) -> NoReturn:
    raise TypeError("this value is shared and read-only; change a copy.deepcopy() of it instead")


class FrozenDict(dict[str, V]):
    __slots__ = ()
    __setitem__ = __delitem__ = __ior__ = _refuse
    clear = pop = popitem = setdefault = update = _refuse

    def __reduce__(self) -> tuple[Any, ...]:
        return dict, (dict(self),)


class FrozenList(list[V]):
    __slots__ = ()
    __setitem__ = __delitem__ = __iadd__ = __imul__ = _refuse
    append = clear = extend = insert = pop = remove = reverse = sort = _refuse

    def __reduce__(self) -> tuple[Any, ...]:
        return list, (list(self),)


def freeze(value: Any) -> Any:
    """Return a read-only copy of nested dicts and lists. Other values are returned as they are."""
    if type(value) is dict:
        return FrozenDict({key: freeze(item) for key, item in value.items()})
    if type(value) is list:
        return FrozenList([freeze(item) for item in value])
    return value

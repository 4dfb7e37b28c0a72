"""Keeps the targets of a stream within the limits of one request."""

from __future__ import annotations

import json
from collections import Counter

from ._target import Selector

# A target has at most three names, so the limit on all names of a request cannot be reached.
MAX_TARGETS = 10_000
MAX_SIZE = 3 << 20
MAX_SAME_NAME = 256
MAX_SAME_SERVICE = 32
MAX_OVERLAP = 16
_POSITION_SIZE = 180


class Budget:
    """Beyond the limits, a server rejects the stream, or a target that it has served so far."""

    def __init__(self) -> None:
        self._targets = self._size = 0
        self._names = Counter[tuple[str, str]]()
        self._prefixes = Counter[tuple[str, str]]()

    def add(self, selector: Selector) -> None:
        self._count(selector, 1)

    def remove(self, selector: Selector) -> None:
        self._count(selector, -1)

    def exceeded_by(self, selector: Selector) -> str:
        """Describe the limit that one more target would exceed, if any."""
        self.add(selector)
        limit = self._exceeded(selector)
        self.remove(selector)
        return limit

    def _count(self, selector: Selector, step: int) -> None:
        self._targets += step
        self._size += step * (len(json.dumps(selector.to_json())) + _POSITION_SIZE)
        counts = self._names if selector.names else self._prefixes
        for name in selector.names or (selector.prefix,):
            counts[selector.kind, name] += step
            if not counts[selector.kind, name]:
                del counts[selector.kind, name]

    def _exceeded(self, selector: Selector) -> str:
        if self._targets > MAX_TARGETS:
            return f"{MAX_TARGETS:,} different targets"
        if self._size > MAX_SIZE:
            return "as many targets as fit in a request of 3 MiB"
        limit = MAX_SAME_SERVICE if selector.kind == "service" else MAX_SAME_NAME
        for name in selector.names:
            if self._names[selector.kind, name] > limit:
                return f"{limit} targets with the name {name}"
        for kind, prefix in () if selector.names else self._prefixes:
            if kind == selector.kind and prefix.startswith(selector.prefix):
                shorter = (self._prefixes[kind, prefix[:end]] for end in range(len(prefix) + 1))
                if sum(shorter) > MAX_OVERLAP:
                    return f"{MAX_OVERLAP} prefixes that cover {prefix!r}"
        return ""

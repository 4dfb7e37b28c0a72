"""Flag definitions and their evaluation, as specified in the flag evaluation reference."""

from __future__ import annotations

import hashlib
from typing import Any, NamedTuple

from ._conditions import Condition, Context, attribute, number, reject_unknown
from ._frozen import freeze

_BUCKETS = 10_000
_MAX_KEY = 2**53 - 1


class Outcome(NamedTuple):
    value: Any
    variant: str
    reason: str
    rule: str = ""


def value_type(value: Any) -> str:
    """Return the type of flag that can have this value, or an empty string."""
    if isinstance(value, bool):
        return "boolean"
    if isinstance(value, str):
        return "string"
    if isinstance(value, (int, float)):
        return "number"
    return "object" if isinstance(value, (dict, list)) else ""


def _split_key(value: Any) -> str:
    if isinstance(value, str):
        return value
    key = number(value)
    return str(int(key)) if key is not None and key.is_integer() and abs(key) <= _MAX_KEY else ""


def _outcome(variants: dict[str, Any], variant: Any, reason: str, rule: str = "") -> Outcome:
    if not isinstance(variant, str) or variant not in variants:
        raise ValueError(f"the variant {variant!r} does not exist")
    return Outcome(variants[variant], variant, reason, rule)


class _Rule:
    def __init__(self, body: Any, flag: str, variants: dict[str, Any]) -> None:
        reject_unknown(body, {"name", "when", "variant", "split", "split_by", "seed"}, "a rule")
        name = body.get("name") or ""
        self._conditions = [Condition(condition) for condition in body.get("when") or ()]
        self._split_by = str(body.get("split_by") or "targetingKey")
        self._seed = (body.get("seed") or flag).encode() + b"\0"
        if bool(body.get("variant")) == bool(body.get("split")):
            raise ValueError("a rule must have either a variant or a split")
        self._fixed = None
        self._shares: list[tuple[int, Outcome]] = []
        if body.get("variant"):
            self._fixed = _outcome(variants, body["variant"], "TARGETING_MATCH", name)
            return
        end = 0
        for share in body["split"]:
            reject_unknown(share, {"variant", "percent"}, "a share")
            percent = number(share.get("percent", 0))
            if percent is None or not 0 <= percent <= 100 or round(percent, 2) != round(percent, 8):
                raise ValueError("a percentage must be 0 to 100, with at most two decimal places")
            end += round(percent * 100)
            self._shares.append((end, _outcome(variants, share.get("variant"), "SPLIT", name)))
        if end != _BUCKETS:
            raise ValueError(f"the percentages add up to {end / 100:g} instead of 100")

    def evaluate(self, context: Context) -> Outcome | None:
        for condition in self._conditions:
            if not condition.matches(context):
                return None
        if self._fixed:
            return self._fixed
        key = _split_key(attribute(context, self._split_by))
        if not key:
            return None
        digest = hashlib.sha256(self._seed + _utf8(key)).digest()
        bucket = int.from_bytes(digest[:4], "big") * _BUCKETS >> 32
        return next(outcome for end, outcome in self._shares if bucket < end)


def _utf8(text: str) -> bytes:
    try:
        return text.encode()
    except UnicodeEncodeError:  # Like the server, replace each unpaired surrogate with U+FFFD.
        return text.encode("utf-16", "surrogatepass").decode("utf-16", "replace").encode()


class Definition:
    """An immutable flag. The constructor raises an exception if the definition is invalid."""

    def __init__(self, body: dict[str, Any]) -> None:
        variants = freeze(body.get("variants") or {})
        types = {value_type(value) for value in variants.values()}
        if len(types) != 1 or "" in types:
            raise ValueError("a flag must have variants, and they must be of one type")
        self.type = types.pop()
        rules = [_Rule(rule, body.get("name", ""), variants) for rule in body.get("rules") or ()]
        reason = "DISABLED" if body.get("disabled") else "DEFAULT" if rules else "STATIC"
        self._default = _outcome(variants, body.get("default_variant"), reason)
        self._rules = [] if body.get("disabled") else rules

    def evaluate(self, context: Context) -> Outcome:
        for rule in self._rules:
            if outcome := rule.evaluate(context):
                return outcome
        return self._default

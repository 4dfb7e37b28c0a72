import copy
import enum
import json
import pickle
import random
from dataclasses import dataclass, field
from typing import Literal

import pytest

from supercluster import DecodeError
from supercluster._decode import Decoder
from supercluster._target import Entry


class Mode(enum.Enum):
    FAST = "fast"


@dataclass(frozen=True)
class Node:
    size: int
    mode: Mode = Mode.FAST
    children: list[Node] = field(default_factory=list)


def decode(text, format="json", **options):
    return Decoder(**options)(Entry("e", 1, format, text))


@pytest.mark.parametrize(
    ("annotation", "text", "expected"),
    [
        (int, "5", 5),
        (int, "5.0", 5),
        (int, "9007199254740993", 9007199254740993),
        (float, "5", 5.0),
        (bool, "false", False),
        (int | None, "null", None),
        (tuple[str, ...], '["a"]', ("a",)),
        (Literal["a", 1], "1", 1),
        (
            Node,
            '{"size":1,"later":0,"children":[{"size":2,"mode":"fast"}]}',
            Node(1, children=[Node(2)]),
        ),
    ],
)
def test_accepted(annotation, text, expected):
    value = decode(text, type=annotation)
    assert (value, type(value)) == (expected, type(expected))


@pytest.mark.parametrize(
    ("annotation", "text", "reason"),
    [
        (int, "true", "value must be an integer, but is a boolean"),
        (int, "1.5", "value must be an integer, but is a number"),
        (int, '"1"', "value must be an integer, but is a string"),
        (bool, "1", "value must be a boolean, but is an integer"),
        (float, "NaN", "NaN is not valid JSON"),
        (str, "5", "value must be a string, but is an integer"),
        (Literal[1], "true", "value must be one of [1]"),
        (dict[str, list[int]], '{"a":[1,null]}', "value.a[1] must be an integer, but is null"),
        (Node, '{"size":1,"children":[{}]}', "value.children[0].size is missing"),
        pytest.param(list, "[" * 100_000, "RecursionError", id="deep"),
    ],
)
def test_rejected(annotation, text, reason):
    with pytest.raises(DecodeError) as raised:
        decode(text, type=annotation)
    assert str(raised.value).startswith(f"cannot decode e: {reason}")


def test_text_is_a_string_unless_another_type_is_requested():
    assert decode("5\r\n", "text") == decode("5\r\n", "text", type=str) == "5\r\n"
    assert decode("\ufeff5\r\n", "text", type=int) == 5
    assert decode('{"a":1}', "text", decode=lambda body: body.pop("a")) == 1
    assert decode("a,b", "text", type=str, decode=lambda text: text.split(",")) == ["a", "b"]


def test_value_without_a_json_form():
    with pytest.raises(DecodeError, match="infinity"):
        Decoder()(Entry("e", 1, "json", "", error="infinity has no JSON form"))


@pytest.mark.parametrize("options", [{"type": set[int]}, {"type": int, "raw": True}, {"decode": 1}])
def test_unsupported_options(options):
    with pytest.raises(TypeError):
        Decoder(**options)


@pytest.mark.parametrize(
    "mutate",
    [
        lambda value: value.update(b=1),
        lambda value: value.__setitem__("a", 1),
        lambda value: value.__ior__({"a": 1}),
        lambda value: value["a"].append(1),
        lambda value: value["a"].__iadd__([1]),
        lambda value: value["a"][0].pop("b"),
    ],
)
def test_shared_value_is_read_only_and_its_copies_are_not(mutate):
    value = decode('{"a":[{"b":1}]}')
    with pytest.raises(TypeError, match="deepcopy"):
        mutate(value)
    mutate(copy.deepcopy(value))
    mutate(pickle.loads(pickle.dumps(value)))
    assert value == {"a": [{"b": 1}]}


def random_json(rng, depth=0):
    if depth > 3 or rng.random() < 0.3:
        return rng.choice([None, True, 0, -(2**63), 0.5, "", "é\n\U0001f600"])
    items = [random_json(rng, depth + 1) for _ in range(rng.randrange(4))]
    return items if rng.random() < 0.5 else {str(key): item for key, item in enumerate(items)}


def test_any_json_value_is_equal_to_its_plain_form():
    rng = random.Random(1)
    for _ in range(500):
        plain = random_json(rng)
        value = decode(json.dumps(plain))
        assert value == plain
        assert json.dumps(value) == json.dumps(plain)

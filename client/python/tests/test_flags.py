import datetime
import decimal
import enum
import json
import uuid

import pytest
from fake import entry, message
from openfeature import api
from openfeature.evaluation_context import EvaluationContext
from openfeature.event import ProviderEvent
from openfeature.provider import ProviderStatus
from servers import ROOT, until

from supercluster import DecodeError, Evaluation
from supercluster._target import Entry
from supercluster.flags import decode_definition
from supercluster.openfeature import SuperClusterProvider

VECTORS = json.loads((ROOT / "client/flags/testdata/vectors.json").read_bytes())
TOGGLE = {"name": "f", "variants": {"on": True, "off": False}, "default_variant": "on"}


def define(flag):
    return decode_definition(Entry("f", 1, "json", json.dumps(flag)))


@pytest.mark.parametrize("case", VECTORS["cases"], ids=lambda case: case["name"])
def test_vectors(case):
    flag = define(case["flag"])
    for expected in case["evaluations"]:
        outcome = flag.evaluate(expected["context"])
        assert outcome[:3] == (expected["value"], expected["variant"], expected["reason"]), expected


@pytest.mark.parametrize("case", VECTORS["invalid"], ids=lambda case: case["name"])
def test_invalid_vectors(case):
    with pytest.raises(DecodeError):
        define(case["flag"])


@pytest.mark.parametrize(
    ("rule", "reason"),
    [
        ({"split": [{"variant": "off", "percent": 90}]}, "add up to 90 instead of 100"),
        ({"variant": "maybe"}, "the variant 'maybe' does not exist"),
        ({"variant": "off", "when": [{"attribute": "a", "regex": "."}]}, "unknown field 'regex'"),
    ],
)
def test_invalid_definition_keeps_the_previous_one(connect, fake, errors, rule, reason):
    fake.values = {"f": TOGGLE}
    flags = connect(fake.url).flags()
    fake.stream().send(message(2, entry("f", {**TOGGLE, "rules": [rule]}, 2)))
    until(lambda: errors)
    assert reason in str(errors[0])
    assert (flags.get("f", False), flags.status().error.kind) == (True, "decode")


@pytest.mark.parametrize(
    ("value", "fallback", "expected"),
    [
        (2, 0.5, 2.0),
        (2.0, 0, 2),
        (2.5, 0, 0),
        (1, False, False),
        (True, 7, 7),
        ("1", 0, 0),
        ([1], {}, [1]),
    ],
)
def test_type_of_the_fallback(connect, fake, value, fallback, expected):
    fake.values = {"f": {**TOGGLE, "variants": {"on": value}}}
    flags = connect(fake.url).flags()
    assert repr(flags.get("f", fallback)) == repr(expected)
    code = "TYPE_MISMATCH" if expected is fallback else None
    assert flags.details("f", fallback).error_code == code


def test_context_with_values_that_are_not_json():
    rules = [
        {"when": [{"attribute": "a", "in": [1], "at_least": 0}], "variant": "off"},
        {"split_by": "a", "split": [{"variant": "on", "percent": 100}]},
    ]
    flag = define({**TOGGLE, "rules": rules})
    for value in (object(), b"x", float("nan"), float("inf"), 10**400, "\ud800", [[1]], {1: 1}):
        assert flag.evaluate({"a": value}).variant == "on"
    assert flag.evaluate({"a": {1}}).variant == flag.evaluate({"a": (1,)}).variant == "off"


def test_flags_follow_the_server(client, server, namespace):
    flags, changed, values = client.flags(), [], []
    flags.on_change(changed.append)
    handle = flags.watch("f", False, {"plan": "pro"})
    handle.on_change(values.append)
    rule = {"name": "paid", "when": [{"attribute": "plan", "in": ["pro"]}], "variant": "on"}
    server.put_flag(namespace, "f", TOGGLE["variants"], "off", rules=[rule])
    server.put_flag(namespace, "g", {"a": 1}, "a")
    until(lambda: flags.names() == ["f", "g"])
    assert flags.details("f", False, {"plan": "pro"}) == Evaluation(
        True, "on", "TARGETING_MATCH", "paid"
    )
    assert (flags.get("f", True), handle.value, client.flags("g").names()) == (False, True, ["g"])
    server.api("DELETE", f"resources/flag/f?namespace={namespace}")
    until(lambda: changed == [["f"], ["g"], ["f"]] and values == [True, False])
    assert flags.details("f", True) == Evaluation(True, None, "ERROR", error_code="FLAG_NOT_FOUND")


@pytest.fixture
def features():
    yield api.get_client()
    api.shutdown()


def test_openfeature_evaluation_and_events(connect, fake, features):
    rule = {"when": [{"attribute": "targetingKey", "in": ["ann"]}], "variant": "off"}
    fake.values = {"f": {**TOGGLE, "rules": [rule]}, "n": {**TOGGLE, "variants": {"on": 2}}}
    api.set_provider(SuperClusterProvider(connect(fake.url)))
    until(lambda: features.get_provider_status() == ProviderStatus.READY)
    details = features.get_boolean_details("f", True, EvaluationContext("ann"))
    assert (details.value, details.variant, details.reason) == (False, "off", "TARGETING_MATCH")
    assert (
        repr((features.get_float_value("n", 1), features.get_integer_value("n", 0))) == "(2.0, 2)"
    )
    assert features.get_string_details("f", "").error_code.value == "TYPE_MISMATCH"
    assert features.get_object_details("none", {}).error_code.value == "FLAG_NOT_FOUND"

    changed, stream = [], fake.stream()
    features.add_handler(ProviderEvent.PROVIDER_CONFIGURATION_CHANGED, changed.append)
    stream.send(message(2, entry("n", {**TOGGLE, "variants": {"on": {"a": [1]}}}, 2)))
    assert until(lambda: changed)[0].flags_changed == ["n"]
    stream.drop()
    until(lambda: features.get_provider_status() == ProviderStatus.STALE)
    assert features.get_object_value("n", {}) == {"a": [1]}
    fake.stream().send(message(2))
    until(lambda: features.get_provider_status() == ProviderStatus.READY)


def test_openfeature_recovers_from_a_failed_start(connect, fake, features):
    fake.reject("denied", 403)
    api.set_provider(SuperClusterProvider(connect(fake.url)))
    until(lambda: features.get_provider_status() == ProviderStatus.ERROR)
    assert features.get_boolean_value("f", False) is False
    fake.values, fake.respond = {"f": TOGGLE}, fake.subscribe
    until(lambda: features.get_provider_status() == ProviderStatus.READY)
    assert features.get_boolean_value("f", False) is True


@pytest.mark.parametrize(
    ("value", "expected"),
    [
        (uuid.UUID(int=1), "00000000-0000-0000-0000-000000000001"),
        (datetime.date(2030, 1, 2), "2030-01-02"),
        (datetime.datetime.fromisoformat("2030-01-02T03:00+01:00"), "2030-01-02T02:00:00.000Z"),
        (enum.Enum("Plan", {"PRO": "pro"}).PRO, "pro"),
        (decimal.Decimal("1.5"), 1.5),
    ],
)
def test_context_values_are_converted(value, expected):
    rule = {"when": [{"attribute": "a", "in": [expected]}], "variant": "off"}
    flag = define({**TOGGLE, "rules": [rule]})
    assert [flag.evaluate({"a": a}).variant for a in (value, [value])] == ["off", "off"]


def test_provider_with_a_prefix(client, server, namespace):
    for name in ("shop.a", "other"):
        server.put_flag(namespace, name, {"on": True}, "on")
    provider = SuperClusterProvider(client, prefix="shop.")
    provider.initialize(EvaluationContext())
    values = [provider.resolve_boolean_details(name, False).value for name in ("shop.a", "other")]
    provider.shutdown()
    assert values == [True, False]

"""Entries, prefixes and layers, with a real server."""

import base64
import gc
import json
import threading
import time
import weakref
from dataclasses import dataclass

import pytest
from servers import PATIENCE, RealServer, until

from supercluster import (
    Client,
    ClosedError,
    ConflictError,
    DecodeError,
    ExistsError,
    InvalidError,
    NotFoundError,
    TooLargeError,
    UnavailableError,
    _cache,
    _subscriptions,
)
from supercluster._target import Selector


@dataclass
class Limits:
    max: int
    burst: int = 0


def put_all(server, namespace, values):
    puts = [
        {
            "put": {
                "name": name,
                "format": "FORMAT_JSON",
                "value": base64.b64encode(b"%d" % v).decode(),
            }
        }
        for name, v in values.items()
    ]
    for start in range(0, len(puts), 128):
        server.api("POST", "txn", {"namespace": namespace, "then": puts[start : start + 128]})


def test_basic_form(client, server, namespace):
    client.put("shop/limits", {"max": 5})
    limits = Client(server.url, namespace=namespace).watch("shop/limits")
    gc.collect()
    get = limits.get
    assert json.dumps(get()) == '{"max": 5}'
    revision = client.put("shop/limits", Limits(6))
    until(lambda: limits.status().revision == revision)
    assert get() == limits.value == {"max": 6, "burst": 0}
    status = limits.status()
    assert (status.connected, status.exists, status.from_cache, status.error) == (
        True,
        True,
        False,
        None,
    )
    with pytest.raises(AttributeError, match="read-only"):
        limits.value = 1
    limits.close()


@pytest.mark.parametrize(
    ("format", "text"),
    [("json", '{"max": 5}'), ("yaml", "max: 5\r\n"), ("toml", "max = 5\n"), ("text", '{"max":5}')],
)
def test_formats(client, format, text):
    name = "é/a b?#%2F+"
    client.put(name, text, format=format)
    assert client.watch(name, type=Limits).get() == client.get(name, type=Limits) == Limits(5)
    assert client.watch(name, raw=True).get() == client.get(name, raw=True) == text
    assert client.get_entry(name).format == format


def test_conditional_and_repeated_writes(client):
    first = client.put("a", 1, create_only=True, request_id=(request_id := f"{id(client)}"))
    assert client.put("a", 1, create_only=True, request_id=request_id) == first
    with pytest.raises(ConflictError):
        client.put("a", 2, request_id=request_id)
    with pytest.raises(ExistsError):
        client.put("a", 2, create_only=True)
    second = client.put("a", 2, expect_revision=client.get_entry("a").revision)
    with pytest.raises(ConflictError):
        client.put("a", 3, expect_revision=first)
    with pytest.raises(ConflictError):
        client.delete("a", expect_revision=first)
    assert client.delete("a", expect_revision=second, message="done") > second
    assert client.get("a", default=None) is None
    with pytest.raises(NotFoundError):
        client.get("a")


def test_get_entry_marks_or_ignores_an_override(client, server, namespace):
    revision = client.put("a", 1)
    config = {"namespace": namespace, "name": "a", "value": "Mg=="}
    server.api("PUT", "overrides", {"resource": {"config": config}, "duration": "3600s"})
    served, stored = client.get_entry("a"), client.get_entry("a", ignore_overrides=True)
    assert (served.text, served.override) == ("2", True)
    assert (stored.text, stored.override, stored.revision) == ("1", False, revision)


def test_invalid_writes(client):
    for name, value, options in [
        ("a/../b", 1, {}),
        ("a", float("nan"), {}),
        ("a", "{", {"format": "json"}),
    ]:
        with pytest.raises(InvalidError):
            client.put(name, value, **options)
    with pytest.raises(TypeError, match="expected_revision"):
        client.put("a", 1, expected_revision=1)


def test_missing_and_deleted_entry(client, errors):
    with pytest.raises(NotFoundError, match="the entry a does not exist"):
        client.watch("a")
    with_default = client.watch("a", default=None)
    assert (with_default.get(), with_default.status().exists) == (None, False)
    client.put("a", 1)
    until(lambda: with_default.get() == 1)
    plain = client.watch("a")
    client.delete("a")
    until(lambda: errors and with_default.get() is None)
    assert (plain.get(), plain.status().exists, plain.status().error.kind) == (
        1,
        False,
        "not-found",
    )
    assert with_default.status().error is None
    client.put("a", 1)
    until(lambda: plain.status().error is None)
    assert [error.kind for error in errors] == ["not-found"]


def test_wrong_type(client, errors):
    client.put("a", True)
    with pytest.raises(DecodeError, match="must be an integer, but is a boolean"):
        client.watch("a", type=int, default=0)
    good = client.put("a", 1)
    typed, seen = client.watch("a", type=int), []
    typed.on_change(seen.append)
    client.put("a", [2])
    until(lambda: errors)
    assert (typed.get(), typed.status().revision, typed.status().error.kind) == (1, good, "decode")
    for value in ([3], 1, 4):
        client.put("a", value)
    until(lambda: seen)
    assert (seen, typed.status().error, len(errors)) == ([4], None, 1)


def test_new_handle_on_a_shared_target_sees_earlier_writes(
    client, connect, server, namespace, monkeypatch
):
    monkeypatch.setattr(_subscriptions, "CATCH_UP", PATIENCE)
    other, handles = connect(server.url, namespace=namespace), []
    for name in "abcde":
        handles.append(client.watch(name, default=0))
        other.put(name, 1)
        assert client.watch(name).get() == 1
        client.put(name, 2)
        assert client.watch(name).get() == 2


def test_value_of_one_mebibyte(client):
    handle = client.watch("big", default="")
    value = '"\n' * (1 << 19)
    client.put("big", value, format="text")
    until(lambda: handle.get() == value)
    assert client.get("big") == client.watch("big", raw=True).get() == value
    with pytest.raises(TooLargeError, match="1 MiB"):
        client.put("big", value + "x", format="text")


def test_prefix_changes_once_per_revision(client, server, namespace, errors):
    client.put("p/bad", "text")
    client.put("other", 1)
    handle, seen = client.watch_prefix("p/", type=int), []
    assert (handle.get(), handle.status().error.kind) == ({}, "decode")
    handle.on_change(seen.append)
    for value in range(5):
        put_all(server, namespace, {"p/a": value, "p/b": -value})
    client.put("p/a", "text")
    client.delete("p/b")
    until(lambda: len(seen) == 6 and len(errors) == 2)
    assert seen == [{"p/a": value, "p/b": -value} for value in range(5)] + [{"p/a": 4}]


def test_ten_thousand_entries_and_handles(client, connect, server, namespace, tmp_path):
    values = {f"p/{number}": number for number in range(10_000)}
    put_all(server, namespace, values)
    prefix = client.watch_prefix("p/")
    assert prefix.get() == values
    client.put("p/9999", -1)
    until(lambda: prefix.get() == {**values, "p/9999": -1})

    # Starting from a cache file during an outage saves 10,000 round trips.
    def token():
        if outage:
            raise UnavailableError("down")
        return ""

    scope, path, outage = {"tenant": "default", "namespace": namespace}, tmp_path / "cache", True
    record = _cache.Record({}, "", 0, time.time())
    path.write_bytes(_cache.encode(scope, {Selector("config", (name,)): record for name in values}))
    many = connect(server.url, namespace=namespace, cache_file=path)
    many._session._transport.token = token
    many._session.subscriptions._offline = UnavailableError("down")
    handles = {name: many.watch(name, default=None) for name in values}
    outage = False
    client.put("p/0", -2)
    until(lambda: handles["p/0"].get() == -2)
    client.put("p/1", -3)
    until(lambda: handles["p/1"].get() == -3)
    expected = {**values, "p/0": -2, "p/1": -3, "p/9999": -1}
    until(lambda: {name: handle.get() for name, handle in handles.items()} == expected)


def test_layers(client, errors):
    client.put("shared", {"db": {"host": "shared", "pool": 2}, "tags": [1, 2], "debug": None})
    handle = client.watch_layers(
        defaults={"db": {"host": "local", "port": 1}, "debug": True},
        shared="shared",
        service="web",
        region="regions/{region}",
    )
    client.put("web", "db: {pool: 3}\ntags: [3]", format="yaml")
    client.put("regions/dc1", {"db": {"host": "near"}})
    merged = {"db": {"host": "near", "port": 1, "pool": 3}, "tags": [3], "debug": True}
    until(lambda: handle.get() == merged)
    origins = [handle.origin("db", key) for key in ("host", "port", "pool", "none")]
    assert (origins, handle.origin("debug")) == (
        ["region", "defaults", "service", None],
        "defaults",
    )
    client.put("web", [1])
    until(lambda: errors)
    assert (str(errors[0]), handle.get()) == (
        "cannot decode web: a layer must be an object",
        merged,
    )
    client.delete("web")
    until(lambda: handle.origin("tags") == "shared")
    assert client.watch_layers(defaults=Limits(1), type=Limits).get() == Limits(1)


def test_callback_that_blocks_delays_only_itself(client):
    handle = client.watch("a", default=0)
    release, slow, fast = threading.Event(), [], []
    handle.on_change(lambda value: (release.wait(PATIENCE), slow.append(value)))
    handle.on_change(fast.append, initial=True)
    for value in (1, 2, 2, 3):
        client.put("a", value)
    until(lambda: fast == [0, 1, 2, 3])
    assert (slow, handle.get()) == ([], 3)
    release.set()
    until(lambda: slow == [1, 2, 3])


@pytest.mark.parametrize("exception", [RuntimeError, SystemExit])
def test_callback_that_raises_is_reported_and_stays(client, errors, exception):
    seen = []

    def callback(value):
        seen.append(value)
        if value < 3:
            raise exception("broken")

    client.watch("a", default=0).on_change(callback)
    gc.collect()
    for value in (1, 2, 3):
        client.put("a", value)
    until(lambda: seen == [1, 2, 3] and errors)
    assert [(error.kind, type(error.__cause__)) for error in errors] == [("callback", exception)]


def test_callback_can_use_the_client(client):
    seen = []

    def callback(name):
        seen.append(client.watch(name).get())
        client.close()
        seen.append("closed")

    client.put("b", 7)
    handle = client.watch("a", default="b")
    handle.on_change(callback, initial=True)
    until(lambda: seen == [7, "closed"])
    assert (handle.get(), handle.status().error.kind) == ("b", "closed")
    for call in (
        lambda: client.watch("b"),
        lambda: client.get("b"),
        lambda: handle.on_change(print),
    ):
        with pytest.raises(ClosedError):
            call()


def test_closed_and_dropped_handles(client):
    closed, remaining, seen = client.watch("a", default=0), client.watch("a", default=0), []
    remaining.on_change(seen.append)()
    dropped = weakref.ref(client.watch("a", default=0))
    closed.close()
    client.put("a", 1)
    until(lambda: remaining.get() == 1)
    assert (closed.get(), dropped(), seen) == (0, None, [])


def test_handle_outlives_the_server(connect, tmp_path):
    with RealServer(tmp_path) as server:
        client = connect(server.url)
        client.put("a", 1)
        handle = client.watch("a")
        server.kill()
        until(lambda: not handle.status().connected)
        age = handle.status().age
        assert (handle.get(), handle.status().error.kind) == (1, "unavailable")
        until(lambda: handle.status().age > age)
        server.start()
        client.put("a", 2)
        until(lambda: handle.get() == 2 and handle.status().connected)


@pytest.mark.parametrize(("text", "format"), [("# a", "yaml"), ("db:\n # a", "yaml"), ("", "text")])
def test_empty_layers_and_keys_set_nothing(client, text, format):
    client.put("empty", text, format=format)
    handle = client.watch_layers(defaults={"db": {"port": 1}}, shared="empty")
    assert (handle.get(), handle.origin("db")) == ({"db": {"port": 1}}, "defaults")


def test_text_needs_a_format_and_follows_the_default(client):
    client.put("a", "5")
    assert (client.get_entry("a").format, client.get("a")) == ("json", "5")
    client.put("a", "5\n", format="text")
    assert (client.watch("a", default=1).get(), client.watch("a", default="").get()) == (5, "5\n")
    assert client.get("a", decode=lambda text: text) == "5\n"
    assert client.get("a", decode=str.split) == ["5"]

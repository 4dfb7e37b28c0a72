"""The subscription protocol, with a scripted server."""

import gc
import json
import random
import threading
import weakref

import pytest
from fake import entry, message
from servers import PATIENCE, until

from supercluster import Client, DecodeError, SuperClusterError, _budget, _stream
from supercluster._transport import backoff


def position(stream):
    return [(target.get("epoch"), target.get("revision")) for target in stream.body["targets"]]


def test_resumes_on_the_next_server_after_the_last_complete_message(connect, new_fake):
    first, second = new_fake(), new_fake()
    handle = connect([first.url, second.url]).watch("a")
    stream = first.stream()
    assert position(stream) == [("e1", "1")]
    stream.send(message(2, entry("a", 2, 2)), message(7), message(0))
    stream.send(message(8, entry("a", 8, 8), more=True), b'{"revision":"8"}')
    stream.drop()
    assert position(second.stream()) == [("e1", "7")]
    assert (handle.get(), handle.status().revision) == (2, 2)


def test_restore_moves_the_position_back(connect, fake):
    handle = connect(fake.url).watch_prefix("")
    stream = fake.stream()
    stream.send(message(9, entry("b", 9, 9)))
    stream.drop()
    stream = fake.stream()
    stream.send(message(3, entry("c", 3, 3), replace=True, epoch="e2"))
    stream.drop()
    assert position(fake.stream()) == [("e2", "3")]
    assert handle.get() == {"c": 3}


def test_random_history_is_delivered_in_order(connect, fake):
    rng, state, expected, seen = random.Random(1), {"a": 1}, [], []
    connect(fake.url).watch_prefix("").on_change(seen.append)
    stream = fake.stream()
    for revision in range(2, 200):
        replace = rng.random() < 0.1
        previous, state, lines = state, {} if replace else dict(state), []
        for name in rng.choices("abc", k=rng.randint(1, 3)):
            state[name] = rng.randrange(3)
            change = entry(name, state[name], revision)
            if rng.random() < 0.3:
                change = {"name": name, "deleted": True}
                del state[name]
            lines.append(message(revision, change, replace=replace and not lines, more=True))
        data = "".join(json.dumps(line) + "\n" for line in [*lines, message(revision)]).encode()
        cut = rng.randrange(1, len(data))
        stream.send(data[:cut], data[cut:])
        if state != previous:
            expected.append(state)
    until(lambda: len(seen) >= len(expected))
    assert seen == expected


@pytest.mark.parametrize(
    "line",
    [
        b"<html>\n",
        b"[1]\n",
        b"\xff\n",
        {"updates": [{"target": 5}]},
        {"revision": "x"},
        {"error": {"kind": "new"}},
    ],
)
def test_reconnects_after_a_bad_line(connect, fake, errors, line):
    handle = connect(fake.url).watch("a")
    fake.stream().send(line)
    fake.stream().send(message(2, entry("a", 2, 2)))
    until(lambda: handle.get() == 2 and handle.status().connected and errors)


def test_leaves_a_silent_server(connect, new_fake, monkeypatch):
    monkeypatch.setattr(_stream, "SILENCE", 0.05)
    first, second = new_fake(), new_fake()
    handle = connect([first.url, second.url]).watch("a")
    assert position(second.stream()) == [("e1", "1")]
    assert not handle.status().connected


def test_leaves_a_stale_server_only_if_there_is_another(connect, new_fake):
    only, first, second = new_fake(), new_fake(), new_fake()
    alone = connect(only.url).watch("a")
    only.stream().send(message(1, age_ms="600000"), message(2, entry("a", 2, 2), age_ms="600000"))
    until(lambda: alone.get() == 2)
    assert (alone.status().connected, alone.status().age >= 600) == (True, True)
    handle = connect([first.url, second.url]).watch("a")
    first.stream().send(message(1, age_ms="6000"))
    second.stream().send(message(2, entry("a", 2, 2)))
    until(lambda: handle.get() == 2)


def test_revoked_token_is_reported_once_and_read_again(connect, fake, errors, tmp_path):
    token = tmp_path / "token"
    token.write_text("old")
    handle, states = connect(fake.url, token_file=token).watch("a"), []
    handle.on_connection_change(states.append)
    stream = fake.stream()
    fake.reject("unauthenticated", 401)
    stream.send({"error": {"kind": "unauthenticated", "message": "revoked"}})
    until(lambda: len(fake.requests) >= 4)
    assert (handle.get(), handle.status().error.kind) == (1, "unauthenticated")
    token.write_text("new")
    until(lambda: fake.requests[-1][1]["Authorization"] == "Bearer new")
    fake.respond = fake.subscribe
    fake.stream().send(message(1))
    until(lambda: states == [False, True] and errors)
    assert [error.kind for error in errors] == ["unauthenticated"]


def test_rejected_target_keeps_its_position_and_is_retried(connect, fake, monkeypatch):
    client = connect(fake.url)
    denied = client.watch("a")
    fake.stream().send(message(1))
    served = client.watch("b", default=0)
    stream = fake.stream()
    rejection = {
        "updates": [{"error": {"kind": "denied", "message": "no"}}],
        "revision": "4",
        "epoch": "e1",
    }
    stream.send(rejection, message(5, entry("b", 5, 5), target=1))
    until(lambda: served.get() == 5)
    assert (denied.status().connected, denied.status().error.kind) == (False, "denied")
    monkeypatch.setattr(_stream, "RETRY_REJECTED", 0)
    stream.send(message(5))
    stream = fake.stream()
    assert position(stream) == [("e1", "1"), ("e1", "5")]
    stream.send(message(5))
    until(lambda: denied.status().connected)


def test_blocked_callback_receives_the_last_1024_values(connect, fake):
    handle = connect(fake.url).watch("a")
    release, seen = threading.Event(), []
    handle.on_change(lambda value: (seen.append(value), release.wait(PATIENCE)), initial=True)
    until(lambda: seen)
    fake.stream().send(*(message(n, entry("a", n, n)) for n in range(2, 2001)))
    until(lambda: handle.status().revision == 2000)
    release.set()
    until(lambda: seen[-1] == 2000)
    assert seen == [1, *range(2001 - 1024, 2001)]


def test_limit_counts_only_targets_with_open_handles(connect, fake, monkeypatch):
    monkeypatch.setattr(_budget, "MAX_TARGETS", 2)
    client = connect(fake.url)
    handles = [client.watch(name, default=0) for name in "aab"]
    with pytest.raises(SuperClusterError, match="watch a prefix"):
        client.watch("c", default=0)
    handles.pop()
    assert client.watch("c", default=0).get() == 0


@pytest.mark.parametrize(
    ("limit", "value", "watch"),
    [
        ("MAX_SIZE", 700, lambda client, i: client.watch(str(i), default=0)),
        ("MAX_SAME_NAME", 3, lambda client, i: client.watch_layers(shared="s", service=str(i))),
        ("MAX_OVERLAP", 3, lambda client, i: client.watch_prefix("p" * (9 - i))),
    ],
)
def test_limits_reject_only_the_new_handle(connect, fake, monkeypatch, limit, value, watch):
    monkeypatch.setattr(_budget, limit, value)
    fake.values = {}
    client = connect(fake.url)
    handles = [watch(client, i) for i in range(3)]
    with pytest.raises(SuperClusterError) as caught:
        watch(client, 3)
    assert caught.value.kind == "exhausted"
    handles.pop().close()
    watch(client, 3)


def test_get_converts_without_a_subscription(connect, fake):
    client = connect(fake.url)
    fake.respond = lambda e: e.reply({"config": {"format": "FORMAT_YAML"}, "json": '{"max":5}'})
    assert client.get("a") == {"max": 5}
    assert [path.endswith("&as_json=true") for path, _, _ in fake.requests] == [True]
    fake.respond = lambda e: e.reply({"kind": "invalid", "message": "NaN", "field": "as_json"}, 400)
    with pytest.raises(DecodeError, match="NaN"):
        client.get("a", default=0)


def test_unused_client_is_collected(fake, monkeypatch):
    monkeypatch.setattr(_stream, "SWEEP", 0)
    client = Client(fake.url)
    handle, session = client.watch("a"), weakref.ref(client._session)
    stream = fake.stream()
    del client, handle
    stream.send(message(1))
    until(lambda: gc.collect() >= 0 and session() is None)


def test_backoff_is_random_and_limited():
    for rounds, limit in [(1, 0.1), (2, 0.2), (7, 5), (10_000, 5)]:
        pauses = [backoff(rounds) for _ in range(200)]
        assert 0 <= min(pauses) < limit / 2 < max(pauses) <= limit


def test_age_includes_that_of_the_source(connect, new_fake):
    first, second, seen = new_fake(), new_fake(), []
    handle = connect([first.url, second.url]).watch("a")
    handle.on_change(seen.append)
    stream = first.stream()
    for age in (3_600_000, 0, 3_600_000):
        stream.send(message(1, updates=[{"revision": "1", "source_age_ms": str(age)}]))
        until(lambda age=age: (handle.status().age >= 3600) == (age > 0))
    stream.send(message(2, entry("a", 2, 2)))
    until(lambda: seen)
    assert (seen, handle.status().connected, handle.status().age >= 3600) == ([2], True, True)
    stream.drop()
    second.stream().send(message(2))
    until(lambda: handle.status().age < 3600)

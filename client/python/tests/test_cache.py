import hashlib
import json
import random
import socket
import time

import pytest
from fake import entry, message
from servers import until

from supercluster import DeniedError, UnavailableError, _cache, _subscriptions

SCOPE = {"tenant": "default", "namespace": "default"}


@pytest.fixture
def path(tmp_path):
    return tmp_path / "state" / "cache"


def write(path, days_old=0, **scope):
    """Write the file as the specification describes it, with the entry ``a`` set to 5."""
    target = {
        "target": {"kind": "config", "names": ["a"]},
        "epoch": "e0",
        "revision": "12",
        "confirmed_unix_ms": int((time.time() - days_old * 86400) * 1000),
        "entries": [entry("a", 5, 9)],
    }
    body = json.dumps({**SCOPE, **scope, "targets": [target]}).encode()
    path.parent.mkdir(exist_ok=True)
    path.write_bytes(f"supercluster-cache 1 {hashlib.sha256(body).hexdigest()}\n".encode() + body)


def stored(path):
    targets = json.loads(path.read_bytes().partition(b"\n")[2])["targets"]
    return {e["name"]: json.loads(e["value"]) for target in targets for e in target["entries"]}


def test_starts_without_a_server_and_then_catches_up(connect, fake, path):
    write(path, days_old=1)
    fake.reject("unavailable", 503)
    handle = connect(fake.url, cache_file=path).watch("a")
    status = handle.status()
    assert (handle.get(), status.revision, status.from_cache, status.connected) == (
        5,
        9,
        True,
        False,
    )
    assert status.age >= 86400
    fake.respond = fake.subscribe
    stream = fake.stream()
    assert stream.body["targets"] == [{"kind": "config", "names": ["a"]}]
    stream.send(message(20, entry("a", 6, 20), replace=True))
    until(lambda: handle.status().connected and stored(path) == {"a": 6})
    assert (handle.get(), handle.status().from_cache) == (6, False)
    assert path.stat().st_mode & 0o777 == 0o600


def test_is_used_if_the_server_hangs(connect, fake, path, monkeypatch):
    monkeypatch.setattr(_subscriptions, "CACHE_AFTER", 0.05)
    write(path)
    fake.respond = lambda exchange: exchange.hang()
    assert connect(fake.url, cache_file=path).watch("a").get() == 5


def test_is_not_used_after_a_rejection_or_for_other_targets(connect, fake, dead, path, monkeypatch):
    monkeypatch.setattr(_subscriptions, "CACHE_AFTER", 60)
    write(path)
    fake.reject("denied", 403)
    with pytest.raises(DeniedError):
        connect(fake.url, cache_file=path).watch("a")
    with pytest.raises(UnavailableError):
        connect(dead, cache_file=path).watch("b", default=0, timeout=0.05)


def test_keeps_the_last_value_that_could_be_decoded(connect, fake, dead, path, errors):
    with connect(fake.url, cache_file=path) as client:
        handle = client.watch("a", type=int)
        fake.stream().send(message(2, entry("a", 2, 2)), message(3, entry("a", "bad", 3)))
        until(lambda: handle.status().error)
    assert connect(dead, cache_file=path).watch("a", type=int).get() == 2


def test_every_kind_of_handle(connect, server, namespace, dead, path):
    server.put_flag(namespace, "f", {"on": True}, "on")

    def read(client):
        return (
            client.watch_prefix("").get(),
            client.watch("missing", default=3).get(),
            client.watch_layers(region="{region}").get(),
            client.flags().get("f", False),
            str(client.lookup("web").pick()),
        )

    expected = ({"dc1": {"a": 1}}, 3, {"a": 1}, True, "127.0.0.1:80")
    instance = {"namespace": namespace, "service": "web", "address": "127.0.0.1", "port": 80}
    server.api("POST", "instances", {"instance": instance})
    with connect(server.url, namespace=namespace, cache_file=path) as client:
        client.put("dc1", {"a": 1})
        until(lambda: client.lookup("web").endpoints)
        assert read(client) == expected
    assert read(connect(dead, namespace=namespace, cache_file=path)) == expected


@pytest.mark.parametrize(
    "damage",
    [
        lambda path: path.write_bytes(b""),
        lambda path: path.write_bytes(path.read_bytes()[:-3]),
        lambda path: path.write_bytes(path.read_bytes().replace(b'"5"', b'"6"')),
    ],
)
def test_corrupt_file_is_reported_ignored_and_replaced(connect, fake, dead, path, errors, damage):
    write(path)
    damage(path)
    with pytest.raises(UnavailableError):
        connect(dead, cache_file=path).watch("a", timeout=0.01)
    until(lambda: errors)
    assert (errors[0].kind, str(path) in str(errors[0])) == ("cache", True)
    with connect(fake.url, cache_file=path) as client:
        assert client.watch("a").get() == 1
    assert stored(path) == {"a": 1}


def test_any_damage_is_detected(path):
    write(path)
    rng, data = random.Random(1), path.read_bytes()
    for _ in range(500):
        damaged = bytearray(data)
        damaged[rng.randrange(len(data))] ^= 1 << rng.randrange(8)
        with pytest.raises(ValueError, match=r"checksum|not a cache file"):
            _cache.decode(SCOPE, bytes(damaged))


@pytest.mark.parametrize(("days_old", "kept"), [(29, {"a": 5}), (31, {})])
def test_targets_of_other_processes_are_kept_for_30_days(connect, fake, path, days_old, kept):
    fake.values = {"b": 2}
    with connect(fake.url, cache_file=path) as client:
        client.watch("b")
        until(path.exists)
        write(path, days_old)
    assert stored(path) == {**kept, "b": 2}


def test_file_that_cannot_be_written(connect, fake, path, errors):
    path.mkdir(parents=True)
    with connect(fake.url, cache_file=path) as client:
        assert client.watch("a").get() == 1
    until(lambda: any("cannot write the cache file" in str(error) for error in errors))
    assert list(path.parent.iterdir()) == [path]


def test_file_of_another_namespace_is_left_alone(connect, fake, dead, path, errors):
    write(path, namespace="other")
    before = path.read_bytes()
    with connect(fake.url, cache_file=path) as client:
        assert client.watch("a").get() == 1
        until(lambda: errors)
    assert (errors[0].kind, path.read_bytes()) == ("cache", before)
    with pytest.raises(UnavailableError):
        connect(dead, cache_file=path).watch("a", timeout=0.05)


def test_every_server_is_asked_before_the_file(connect, client, server, namespace, tmp_path):
    options = {"namespace": namespace, "cache_file": tmp_path / "cache"}
    client.put("a", "old")
    with connect(server.url, **options) as first:
        first.watch("a")
    client.put("a", "new")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        servers = [f"http://127.0.0.1:{silent.getsockname()[1]}"] * 4 + [server.url]
        handle = connect(servers, **options).watch("a")
        assert (handle.get(), handle.status().from_cache) == ("new", False)

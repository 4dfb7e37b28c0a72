"""Servers that are replaying changes, or that have no leader."""

import pytest
from fake import entry, message
from servers import until
from test_cache import write

from supercluster import DecodeError, DeniedError, _stream


def state(revision, value, age_ms, epoch="e1"):
    change = entry("a", value, revision)
    return message(revision, change, replace=True, age_ms=str(age_ms), epoch=epoch)


def load_from(server, line):
    """Respond to first loads with a fixed line."""
    server.respond = lambda e: e.reply(line) if e.body.get("once") else server.subscribe(e)
    return server.url


def test_replay_is_not_interrupted_and_does_not_refresh_the_age(connect, fake, monkeypatch):
    monkeypatch.setattr(_stream, "_reopen_interval", lambda _: 0)
    client = connect(load_from(fake, state(1, 1, 60_000)))
    handle = client.watch("a")
    stream = fake.stream()
    stream.send(message(1, behind=True))
    other = client.watch_prefix("")
    for revision in range(2, 20):
        stream.send(message(revision, entry("a", revision, revision), behind=True))
        until(lambda revision=revision: handle.get() == revision)
        assert 60 <= handle.status().age < 3600
    stream.send(message(20))
    assert len(fake.stream().body["targets"]) == 2
    assert handle.status().age < 60
    other.close()


def test_first_load_prefers_a_server_that_is_up_to_date(connect, new_fake):
    old, older = load_from(new_fake(), state(2, 2, 6000)), load_from(new_fake(), state(1, 1, 9000))
    fresh, other = load_from(new_fake(), state(3, 3, 0)), new_fake()
    other.reject("unavailable", 503)
    assert connect([old, other.url, fresh]).watch("a").get() == 3
    assert connect([old, older, other.url]).watch("a").get() == 2
    assert connect([older, old]).watch("a").get() == 2
    other.reject("denied", 403)
    with pytest.raises(DeniedError):
        connect([old, other.url]).watch("a")


def test_only_a_current_server_can_undo_the_cache_file(connect, fake, tmp_path):
    write(tmp_path / "cache")
    url = load_from(fake, state(3, 3, 6000, "e0"))
    handle = connect(url, cache_file=tmp_path / "cache").watch("a")
    fake.stream().send(state(3, 3, 6000, "e0"))
    stream = fake.stream()
    assert (handle.get(), handle.status().from_cache) == (5, True)
    stream.send(state(3, 3, 0, "e0"))
    until(lambda: handle.get() == 3)


def test_entry_without_a_json_form_does_not_look_missing(connect, fake, errors, tmp_path):
    broken = {"name": "a", "revision": "1", "format": "json", "error": "it contains NaN"}
    url = load_from(fake, message(1, broken, replace=True))
    client = connect(url, cache_file=tmp_path / "cache")
    handle = client.watch_prefix("")
    client.close()
    until(lambda: errors)
    errors.clear()
    fake.reject("unavailable", 503)
    handle = connect(url, cache_file=tmp_path / "cache").watch_prefix("")
    assert (handle.get(), handle.status().exists, handle.status().from_cache) == ({}, True, True)
    until(lambda: any(isinstance(error, DecodeError) for error in errors))

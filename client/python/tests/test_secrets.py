import base64
import copy
import gc
import json
import pickle
import pprint
import queue
import random
import threading
import time
import weakref
from concurrent.futures import ThreadPoolExecutor
from datetime import UTC, datetime, timedelta

import pytest
from fake import entry, message
from servers import PATIENCE, until

from supercluster import DecodeError, InvalidError, NotFoundError, SealedError, UnavailableError

CANARY = "canary-7f3a"


def revealed(version, password, revision=1, **fields):
    return {
        "header": {"revision": str(revision)},
        "value": {"fields": {"password": password}},
        "version": {"version": str(version), **fields},
    }


def announcement(revision):
    return message(revision, entry("db", {"version": revision}, revision))


def deletion(revision):
    return message(revision, {"name": "db", "deleted": True})


def failure(kind):
    return {"kind": kind, "message": kind}


class Watched:
    """A handle of the secret ``db``, on a server whose reveals the test answers."""

    def __init__(self, fake, client):
        self.client, self._reveals, self._passwords = client, queue.Queue(), queue.Queue()
        fake.values["db"] = {"version": 1}
        fake.respond = lambda e: fake.subscribe(e) if e.body else self._hold(e)
        with ThreadPoolExecutor() as pool:
            opening = pool.submit(client.watch_secret, "db")
            self.reveal()(revealed(1, "one"))
        self.handle = opening.result()
        self.stop = self.handle.on_change(lambda s: self._passwords.put(s and s["password"]))
        self.stream = fake.stream()
        self.stream.send(message(1))

    def _hold(self, exchange):
        answers = queue.Queue()
        self._reveals.put(lambda *answer: answers.put(answer))
        exchange.reply(*answers.get(timeout=PATIENCE))

    def reveal(self):
        """Wait for a reveal, and return the function that answers it."""
        return self._reveals.get(timeout=PATIENCE)

    def password(self):
        return self._passwords.get(timeout=PATIENCE)

    def error(self):
        return getattr(self.handle.status().error, "kind", None)


@pytest.fixture
def watched(fake, connect):
    return Watched(fake, connect(fake.url))


@pytest.fixture
def put(server, namespace):
    def put(name="db", **fields):
        encoded = {key: base64.b64encode(data).decode() for key, data in fields.items()}
        body = {"namespace": namespace, "value": {"binary_fields": encoded}}
        server.api("PUT", f"secrets/{name}", body)

    return put


def test_fields_and_versions_are_exact(client, put):
    rng = random.Random(41)
    fields = {f"f{n}": rng.randbytes(n) for n in range(40)} | {"text": "\ufeffé\r\n".encode()}
    put("a%20b/c%23%3F", **fields, binary=b"\xff")
    put("a%20b/c%23%3F", text=b"two")
    secret = client.get_secret("a b/c#?", version=1)
    assert {name: secret.bytes(name) for name in secret.names()} == fields | {"binary": b"\xff"}
    assert (secret["text"], secret.fields()["binary"]) == ("\ufeffé\r\n", b"\xff")
    assert ("f0" in secret, "other" in secret, secret.expires) == (True, False, None)
    assert client.get_secret("a b/c#?").fields() == {"text": "two"}
    with pytest.raises(DecodeError, match="bytes"):
        secret.field("binary")
    with pytest.raises(NotFoundError, match="its fields are binary, f0"):
        secret.field("other")
    with pytest.raises(NotFoundError, match="previous"):
        client.get_secret("a b/c#?", previous=True)
    for options in ({"version": 0}, {"version": True}, {"version": 1, "previous": True}):
        with pytest.raises(InvalidError):
            client.get_secret("db", **options)


def test_nothing_prints_a_value(client, put, errors):
    put(password=CANARY.encode())
    handle = client.watch_secret("db")
    secret = handle.value
    handle.on_change(lambda secret: int(secret["password"]), initial=True)
    (error,) = until(lambda: errors)
    assert "ValueError at " + __file__ in error.message
    assert (error.__cause__, error.__context__) == (None, None)
    shown = [secret, handle, handle.status(), error, copy.deepcopy(secret)]
    assert CANARY not in f"{secret} {pprint.pformat(shown)} {json.dumps(shown, default=str)}"
    for convert in (json.dumps, pickle.dumps, vars, dict):
        with pytest.raises(TypeError):
            convert(secret)


def test_a_damaged_response_is_not_quoted(fake, connect):
    data = json.dumps(revealed(1, CANARY)).encode()

    def respond(exchange):
        exchange.wfile.write(b"HTTP/1.1 200 OK\r\nContent-Length: 999\r\n\r\n" + data[:-1])
        exchange.drop()

    fake.respond = respond
    with pytest.raises(UnavailableError) as caught:
        connect(fake.url).get_secret("db", timeout=0.2)
    error = caught.value
    while error:
        assert CANARY not in repr((error, vars(error)))
        error = error.__cause__ or error.__context__


def test_a_slow_reveal_blocks_nothing_and_cannot_undo_a_deletion(watched):
    watched.stream.send(announcement(2))
    slow = watched.reveal()
    watched.stream.send(deletion(3))
    assert (watched.password(), watched.error()) == (None, "not-found")
    watched.stream.send(announcement(4))
    until(lambda: watched.handle._target.revision == 4)
    assert watched.client.watch("a").get() == 1
    slow(revealed(2, "two"))
    watched.reveal()(revealed(4, "four"))
    assert watched.password() == "four"
    assert (watched.handle.status().revision, watched.error()) == (4, None)


def test_each_entry_is_revealed_and_only_a_difference_is_published(watched):
    for password in ("one", "recreated"):
        watched.stream.send(message(1, entry("db", {"version": 1}), replace=True))
        watched.reveal()(revealed(1, password, revision=3))
    assert watched.password() == "recreated"
    # The value is newer than this deletion.
    watched.stream.send(deletion(2))
    watched.reveal()(revealed(2, "two"))
    assert watched.password() == "two"


def test_a_failed_reveal_is_retried_and_reported_once(watched, errors):
    watched.stream.send(announcement(2))
    for _ in range(2):
        watched.reveal()(failure("sealed"), 503)
    third, failing = watched.reveal(), time.monotonic()
    watched.stream.send(message(9))
    until(lambda: watched.handle._target.position()[1] == 9)
    assert time.monotonic() - failing <= watched.handle.status().age
    assert (watched.handle.get().version, watched.error()) == (1, "sealed")
    third(revealed(2, "two"))
    assert (watched.password(), watched.error()) == ("two", None)
    assert [error.kind for error in until(lambda: errors)] == ["sealed"]


def test_the_value_is_dropped_while_it_is_denied(fake, watched):
    watched.stream.send({**message(1), "updates": [{"error": failure("denied")}]})
    assert (watched.password(), watched.handle.get(), watched.error()) == (None, None, "denied")
    watched.stream.drop()
    stream = fake.stream()
    stream.send(message(1))
    watched.reveal()(revealed(1, "one"))
    assert watched.password() == "one"
    # The end of the stream does not say which permission was lost.
    stream.send({"error": failure("denied")})
    watched.reveal()(failure("denied"), 403)
    assert watched.password() is None


def test_a_version_expires_without_the_server(watched):
    expires = datetime.now(UTC) + timedelta(seconds=0.3)
    watched.stream.send(announcement(2))
    watched.reveal()(revealed(2, "two", expires=f"{expires:%Y-%m-%dT%H:%M:%S.%f}123Z"))
    while watched.password():
        pass
    assert datetime.now(UTC) >= expires
    assert (watched.handle.get(), watched.error()) == (None, "not-found")


def test_reads_check_the_expiry_themselves(watched, monkeypatch):
    handle, seen, resume = watched.handle, [], threading.Event()
    handle.on_change(lambda secret: resume.wait(PATIENCE) and seen.append(secret), initial=True)
    watched.stream.send(announcement(2))
    watched.reveal()(revealed(2, "two", expires="2200-01-01T00:00:00Z"))
    assert watched.password() == "two"
    monkeypatch.setattr(time, "time", handle.get().expires.timestamp)
    assert (handle.get(), handle.value, handle.status().exists) == (None, None, False)
    # Version 2 has expired in the queue of the blocked callback.
    resume.set()
    watched.stream.send(deletion(3))
    until(lambda: None in seen)
    assert [secret and secret.version for secret in seen] == [1, None]


def test_timers_do_not_keep_a_handle_alive(watched):
    watched.stream.send(announcement(2))
    watched.reveal()(revealed(2, "two", expires="2200-01-01T00:00:00Z"))
    assert watched.password() == "two"
    watched.stop()
    handle = weakref.ref(watched.handle)
    del watched.handle, watched.stop
    until(lambda: gc.collect() >= 0 and handle() is None)


def test_sealed_servers_are_skipped_and_then_reported_at_once(new_fake, dead, connect):
    sealed, recovering = new_fake(), new_fake()
    sealed.reject("sealed", 503)
    answers = iter([(failure("unavailable"), 503), (revealed(1, "one"), 200)])
    recovering.respond = lambda exchange: exchange.reply(*next(answers))
    assert connect([sealed.url, recovering.url]).get_secret("db")["password"] == "one"
    sealed.requests.clear()
    with pytest.raises(SealedError):
        connect([sealed.url, dead]).get_secret("db")
    assert len(sealed.requests) == 1


def test_a_forked_child_follows_the_secret(put, run_program):
    put(password=b"one")
    output = run_program("""
        import json, urllib.request
        handle = client.watch_secret("db")
        if os.fork() == 0:
            body = {"namespace": NAMESPACE, "value": {"fields": {"password": "two"}}}
            url, data = URL + "/api/v1/secrets/db", json.dumps(body).encode()
            request = urllib.request.Request(url, data, method="PUT")
            request.add_header("Content-Type", "application/json")
            urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request).close()
            until(lambda: handle.get().version == 2)
            print(handle.get()["password"], flush=True)
            os._exit(0)
        os.wait()
    """)
    assert output == ["two"]

"""Failover, retries, tokens and TLS."""

import pickle
import ssl

import pytest

from supercluster import (
    Client,
    DeniedError,
    InvalidError,
    OutcomeUnknownError,
    UnauthenticatedError,
    UnavailableError,
    UnsupportedError,
)
from supercluster._connection import Connection, Server


def accept(exchange):
    exchange.reply({"header": {"revision": "7"}})


def test_write_keeps_its_request_id_across_servers(connect, new_fake, dead):
    lost, busy, good = new_fake(), new_fake(), new_fake()
    lost.respond, good.respond = lambda exchange: exchange.drop(), accept
    busy.reject("busy", 429)
    client = connect([dead, lost.url, busy.url, good.url])
    assert client.put("a", 1) == client.put("a", 1) == 7
    ids = [
        body["options"]["request_id"] for *_, body in lost.requests + busy.requests + good.requests
    ]
    assert len(ids) == 4
    assert ids[0] == ids[1] == ids[2] != ids[3]


def test_server_that_hangs_leaves_time_for_the_next(connect, new_fake):
    hanging, good = new_fake(), new_fake()
    hanging.respond, good.respond = lambda exchange: exchange.hang(), accept
    assert connect([hanging.url] + [good.url] * 119).put("a", 1) == 7


def test_lost_response_stays_unknown(connect, new_fake):
    lost, denying = new_fake(), new_fake()
    lost.respond = lambda exchange: exchange.drop()
    denying.reject("denied", 403)
    with pytest.raises(OutcomeUnknownError) as raised:
        connect([lost.url, denying.url]).put("a", 1)
    copy = pickle.loads(pickle.dumps(raised.value))
    assert copy.request_id == lost.requests[0][2]["options"]["request_id"]


def test_unknown_outcome_keeps_the_refusal_of_another_region(connect, new_fake):
    lost, refusing = new_fake(), new_fake()
    refusal = {"kind": "unavailable", "field": "servers", "message": "not shared"}
    lost.respond = lambda exchange: exchange.drop()
    refusing.respond = lambda exchange: (lost.reject("denied", 403), exchange.reply(refusal, 503))
    with pytest.raises(OutcomeUnknownError, match="; not shared"):
        connect([lost.url, refusing.url]).put("a", 1)


def test_no_server_is_an_error_after_the_timeout(connect, dead):
    client = connect(dead, timeout=0.05)
    for call in (lambda: client.put("a", 1), lambda: client.watch("a", default=1), client.flags):
        with pytest.raises(UnavailableError, match=f"cannot reach {dead}"):
            call()


def test_connection_that_the_server_closed_while_idle_is_replaced(connect, fake):
    fake.respond = lambda exchange: (accept(exchange), exchange.drop())
    client = connect(fake.url)
    assert [client.put("a", 1) for _ in range(3)] == [7, 7, 7]


def test_redirect_is_not_followed(connect, new_fake):
    first, second = new_fake(), new_fake()
    first.respond = lambda exchange: exchange.reply({}, 307, Location=second.url)
    with pytest.raises(UnsupportedError, match="307"):
        connect(first.url, token="secret").get("a")
    assert second.requests == []


def test_wrong_path_is_not_a_missing_entry(connect, server):
    with pytest.raises(UnsupportedError, match="check the URL"):
        connect(server.url + "/api/v1").get("a", default=1)


def test_rejection_is_not_retried_and_has_no_token(connect, fake):
    fake.reject("denied", 403, "s3cret may not")
    with pytest.raises(DeniedError, match=r"^\[token\] may not$"):
        connect(fake.url, token=lambda: "s3cret").get("a")
    assert len(fake.requests) == 1


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16"])
def test_token_file(connect, fake, tmp_path, encoding):
    fake.respond, path = accept, tmp_path / "token"
    client = connect(fake.url, token_file=path)
    with pytest.raises(InvalidError, match="No such file"):
        client.put("a", 1)
    path.write_bytes("s3cret\r\n".encode(encoding))
    client.put("a", 1)
    assert fake.requests[0][1]["Authorization"] == "Bearer s3cret"
    path.write_text("s3cret\nsecond line")
    with pytest.raises(InvalidError, match="one word") as raised:
        client.put("a", 1)
    assert "s3cret" not in str(raised.value)


@pytest.mark.parametrize(
    ("servers", "options", "reason"),
    [
        ([], {}, "at least one"),
        ("127.0.0.1:8500", {}, "must be a URL"),
        ("http://127.0.0.1:99999", {}, "invalid"),
        ("http://user:s3cret@127.0.0.1", {}, "credentials"),
        ("http://127.0.0.1,http://sc.invalid", {"token": "s3cret"}, "without TLS"),
        ("http://127.0.0.1", {"token": "s3cret", "token_file": "f"}, "combined"),
        ("http://127.0.0.1", {"ca_file": "ca.pem"}, "https://"),
        ("https://127.0.0.1", {"ca_file": "missing.pem"}, "missing.pem"),
        ("https://127.0.0.1", {"key_file": "key.pem"}, "requires cert_file"),
        ("http://127.0.0.1", {"timeout": 0}, "positive"),
    ],
)
def test_invalid_options(servers, options, reason):
    with pytest.raises(InvalidError, match=reason) as raised:
        Client(servers, **options)
    assert "s3cret" not in str(raised.value)


def test_mutual_tls(connect, new_fake, tls, certificate):
    cert, key = certificate
    tls.verify_mode = ssl.CERT_REQUIRED
    tls.load_verify_locations(cert)
    fake = new_fake(tls)
    with pytest.raises(UnauthenticatedError, match="certificate verify failed"):
        connect(fake.url, token="secret").watch("a")
    assert fake.requests == []
    assert connect(fake.url, ca_file=cert, cert_file=cert, key_file=key).watch("a").get() == 1


def test_tls_files_are_read_again_when_they_change(connect, new_fake, tls, certificate, tmp_path):
    fake, path = new_fake(tls), tmp_path / "ca.pem"
    path.write_bytes(certificate[0].read_bytes())
    client = connect(fake.url, ca_file=path)
    settings = client._session._transport._tls
    first = settings.context()
    path.write_text("half written")
    assert client.watch("a").get() == 1
    (tmp_path / "new").write_bytes(certificate[0].read_bytes().replace(b"\n", b"\r\n"))
    (tmp_path / "new").replace(path)
    assert settings.context() is not first


def test_wrong_port_or_scheme_has_a_hint(connect, server):
    with pytest.raises(UnauthenticatedError) as raised:
        connect(server.url.replace("http:", "https:")).get("a")
    assert raised.value.hint.endswith("use http://")
    connection = Connection(Server.parse(server.url), None)
    assert "not of gRPC" in connection.explain(ConnectionResetError()).hint

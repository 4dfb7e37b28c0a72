"""Lookups, registrations and the HTTP integrations."""

import asyncio
import collections
import random
import ssl

import httpx
import pytest
import requests
from servers import until

from supercluster import (
    AsyncClient,
    Client,
    DeniedError,
    Endpoint,
    InvalidError,
    Service,
    UnavailableError,
)
from supercluster.httpx import AsyncServiceTransport, ServiceTransport
from supercluster.requests import ServiceAdapter


def test_pick_follows_shares_and_priorities():
    random.seed(1)
    plan = [("a", 0.75, 1), ("b", 0.25, 1), ("c", 1.0, 2), ("d", 1.0, 3)]
    service = Service("web", tuple(Endpoint(name, share=s, priority=p) for name, s, p in plan))
    counts = collections.Counter(service.pick().instance for _ in range(4000))
    assert (counts.keys(), 2800 < counts["a"] < 3200) == ({"a", "b"}, True)
    assert "".join(endpoint.instance for endpoint in service.candidates()) in ("abcd", "bacd")
    assert str(Endpoint(address="::1", port=80)) == "[::1]:80"


def test_registration(client, server, namespace):
    with pytest.raises(UnavailableError, match="web has no endpoints"):
        client.lookup("web").pick()
    with client.register("web", "127.0.0.1", 80, ttl=1, tags=["v2"], ports={"admin": 81}) as first:
        until(lambda: client.lookup("web").endpoints)
        assert str(client.lookup("web", tag="v2").pick()) == "127.0.0.1:80"
        assert client.lookup("web", tag="v1").endpoints == ()
        server.api("DELETE", f"services/web/instances/{first.instance}?namespace={namespace}")
        until(
            lambda: [each["health"] for each in server.instances(namespace)] == ["HEALTH_PASSING"]
        )
    assert not server.instances(namespace)
    client.register("web", "::1", 80, instance="a:b+c@d")
    client.register("web", "127.0.0.1", 81, instance="draining").close(drain=600)
    client.close()
    assert [(each["id"], each["draining"]) for each in server.instances(namespace)] == [
        ("draining", True)
    ]


def test_another_process_ends_a_drain_but_not_that_of_an_operator(client, server, namespace):
    old, new = (client.register("web", "127.0.0.1", 80, instance="one", ttl=1) for _ in range(2))
    old.close(drain=600)
    until(lambda: [each["draining"] for each in server.instances(namespace)] == [False])
    until(lambda: client.lookup("web").endpoints)

    server.api("DELETE", f"services/web/instances/one?namespace={namespace}&drain=600s")
    new.close(drain=600)
    target = {"namespace": namespace, "service": "web", "instance": "one"}
    assert not server.api("POST", "heartbeat", {"targets": [target]}).get("unknown")
    assert server.instances(namespace)[0]["draining"]


def test_registration_in_the_mesh(client, server, namespace):
    client.register("web", "::1", 80, instance="a", sidecar_port=21000)
    client.register("web", "::1", 81, instance="b", proxyless=True)
    found = [(each["sidecar_port"], each["proxyless"]) for each in server.instances(namespace)]
    assert found == [(21000, False), (0, True)]


def test_invalid_registration(client):
    for options in ({"ttl": 0}, {"tags": "v2"}, {"deregister_after": 1}, {"sidecar_port": 80}):
        with pytest.raises(InvalidError):
            client.register("web", "127.0.0.1", 80, **options)


def test_failing_heartbeat_is_reported_once(connect, fake, errors):
    fake.respond = lambda exchange: exchange.reply({"instance": {"id": "i"}})
    client = connect(fake.url)
    client.register("web", "127.0.0.1", 80, ttl=0.03)
    fake.reject("denied", 403)
    count = len(fake.requests)
    until(lambda: len(fake.requests) > count + 4 and errors)
    assert [error.kind for error in errors].count("denied") == 1
    with pytest.raises(DeniedError, match="cannot deregister web"):
        client.close()


def with_httpx(registry, url, ca):
    verify = ssl.create_default_context(cafile=ca)
    with Client(registry) as client:
        transport = ServiceTransport(client, verify=verify)
        with httpx.Client(transport=transport, timeout=60) as http:
            return [http.post(each, content=b"payload") for each in url.split()]


def with_async_httpx(registry, url, ca):
    async def main():
        async with AsyncClient(registry) as client:
            transport = AsyncServiceTransport(client, verify=ssl.create_default_context(cafile=ca))
            async with httpx.AsyncClient(transport=transport, timeout=60) as http:
                return [await http.post(each, content=b"payload") for each in url.split()]

    return asyncio.run(main())


def with_requests(registry, url, ca):
    with Client(registry) as client, requests.Session() as http:
        adapter = ServiceAdapter(client)
        http.mount("http://", adapter)
        http.mount("https://", adapter)
        return [http.post(each, data=b"payload", verify=str(ca)) for each in url.split()]


@pytest.fixture(params=[with_httpx, with_async_httpx, with_requests])
def post(request, fake, certificate):
    """Post to the URLs, whose services have endpoints at the ports, in order of priority."""

    def post(urls, *ports):
        endpoints = [
            {"address": "127.0.0.1", "port": port, "share": 1, "priority": priority}
            for priority, port in enumerate(ports)
        ]
        fake.values = dict.fromkeys(("web", "other"), {"endpoints": endpoints})  # noqa: RUF024
        return request.param(fake.url, urls, certificate[0])

    return post


def echo(exchange):
    exchange.reply([exchange.headers["Host"], exchange.path, exchange.data.decode()])


def test_http_tries_the_next_endpoint(post, new_fake, dead_port):
    backend = new_fake()
    backend.respond = echo
    [response] = post("http://web/a%2Fb?c=1", dead_port, backend.server_port)
    assert response.json() == ["web", "/a%2Fb?c=1", "payload"]
    assert str(response.url) == "http://web/a%2Fb?c=1"


def test_http_never_repeats_a_request(post, new_fake):
    first, second = new_fake(), new_fake()
    first.respond = lambda exchange: exchange.drop()
    with pytest.raises((httpx.TransportError, requests.ConnectionError)):
        post("http://web/", first.server_port, second.server_port)
    assert (len(first.requests), second.requests) == (1, [])


def test_http_without_a_working_endpoint(post, dead_port):
    failure = (httpx.ConnectError, requests.ConnectionError)
    with pytest.raises(failure, match="web has no endpoints"):
        post("http://web/")
    with pytest.raises(failure):
        post("http://web/", dead_port)
    with pytest.raises((httpx.InvalidURL, requests.exceptions.InvalidURL), match="no port"):
        post("http://web:8080/", dead_port)


def test_https_verifies_the_name_of_each_service(post, new_fake, tls):
    backend = new_fake(tls)
    backend.respond = echo
    with pytest.raises(
        (httpx.ConnectError, requests.ConnectionError), match="not valid for 'other'"
    ):
        post("https://web/ https://other/", backend.server_port)
    assert [headers["Host"] for _, headers, _ in backend.requests] == ["web"]


def test_overlapping_restart_keeps_the_new_instance(client, server, namespace):
    old, new = (client.register("web", "::1", 80, ttl=3600) for _ in range(2))
    old.close()
    left = [(each["id"], each["deregister_after"]) for each in server.instances(namespace)]
    assert left == [(new.instance, "60s")]

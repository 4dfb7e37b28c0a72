"""httpx transports that treat the host of a URL as a service. They require the extra ``httpx``."""

from __future__ import annotations

import contextlib
from collections.abc import Iterator
from typing import Any

import httpx

from .async_client import AsyncClient
from .client import Client
from .discovery import Endpoint
from .errors import SuperClusterError

# These are raised before any part of a request is sent.
_NOT_SENT = (httpx.ConnectError, httpx.ConnectTimeout)


def _service(request: httpx.Request) -> str:
    if request.url.port is not None:
        raise httpx.InvalidURL("the URL of a service has no port; pass port= to the transport")
    return request.url.host


def _addressed(request: httpx.Request, endpoint: Endpoint) -> httpx.Request:
    return httpx.Request(
        request.method,
        request.url.copy_with(host=endpoint.address, port=endpoint.port),
        headers=request.headers,
        stream=request.stream,
        extensions={"sni_hostname": request.url.host, **request.extensions},
    )


@contextlib.contextmanager
def _as_connect_error(request: httpx.Request) -> Iterator[None]:
    try:
        yield
    except SuperClusterError as error:
        raise httpx.ConnectError(str(error), request=request) from error


def _with_shared_context(options: dict[str, Any]) -> dict[str, Any]:
    """Load the certificates once, instead of during the first request to each service."""
    tls = {key: options[key] for key in ("verify", "cert", "trust_env") if key in options}
    others = {key: value for key, value in options.items() if key not in tls}
    return {**others, "verify": httpx.create_ssl_context(**tls)}


class ServiceTransport(httpx.BaseTransport):
    """Sends each request to an endpoint of its service, and to others if it cannot connect.

    ``port``, ``tag`` and ``zone`` are those of ``Client.lookup``. The other options are those of
    ``httpx.HTTPTransport``. Closing the transport does not close the client.
    """

    def __init__(
        self, client: Client, *, port: str = "", tag: str = "", zone: str = "", **options: Any
    ) -> None:
        if not isinstance(client, Client):
            raise TypeError("ServiceTransport requires a Client")
        self._client, self._port, self._tag, self._zone = client, port, tag, zone
        self._options = _with_shared_context(options)
        # A connection that was verified for one service must not be reused for another.
        self._pools = {"": httpx.HTTPTransport(**self._options)}

    def handle_request(self, request: httpx.Request) -> httpx.Response:
        name = _service(request)
        with _as_connect_error(request):
            service = self._client.lookup(name, port=self._port, tag=self._tag, zone=self._zone)
            key = name if request.url.scheme == "https" else ""
            pool = self._pools.get(key) or self._pools.setdefault(
                key, httpx.HTTPTransport(**self._options)
            )
            for endpoint in service.candidates():
                try:
                    return pool.handle_request(_addressed(request, endpoint))
                except _NOT_SENT as error:
                    failure = error
        raise failure

    def close(self) -> None:
        for pool in list(self._pools.values()):
            pool.close()


class AsyncServiceTransport(httpx.AsyncBaseTransport):
    """ServiceTransport for ``httpx.AsyncClient``."""

    def __init__(
        self, client: AsyncClient, *, port: str = "", tag: str = "", zone: str = "", **options: Any
    ) -> None:
        if not isinstance(client, AsyncClient):
            raise TypeError("AsyncServiceTransport requires an AsyncClient")
        self._client, self._port, self._tag, self._zone = client, port, tag, zone
        self._options = _with_shared_context(options)
        self._pools = {"": httpx.AsyncHTTPTransport(**self._options)}

    async def handle_async_request(self, request: httpx.Request) -> httpx.Response:
        name = _service(request)
        with _as_connect_error(request):
            service = await self._client.lookup(
                name, port=self._port, tag=self._tag, zone=self._zone
            )
            key = name if request.url.scheme == "https" else ""
            if key not in self._pools:
                self._pools[key] = httpx.AsyncHTTPTransport(**self._options)
            for endpoint in service.candidates():
                try:
                    return await self._pools[key].handle_async_request(
                        _addressed(request, endpoint)
                    )
                except _NOT_SENT as error:
                    failure = error
        raise failure

    async def aclose(self) -> None:
        for pool in list(self._pools.values()):
            await pool.aclose()

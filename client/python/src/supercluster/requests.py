"""A requests adapter that treats the host of a URL as a service. Extra: ``requests``."""

from __future__ import annotations

from typing import Any
from urllib.parse import urlsplit

import requests
from requests.adapters import BaseAdapter, HTTPAdapter
from urllib3.exceptions import ConnectTimeoutError, NewConnectionError

from .client import Client
from .errors import SuperClusterError


def _not_sent(error: requests.ConnectionError) -> bool:
    reason = getattr(error.args[0], "reason", None) if error.args else None
    return isinstance(reason, NewConnectionError | ConnectTimeoutError)


class ServiceAdapter(BaseAdapter):
    """Sends each request to an endpoint of its service, and to others if it cannot connect.

    ``port``, ``tag`` and ``zone`` are those of ``Client.lookup``. ``pool_connections`` is the
    number of endpoints per service to which up to ``pool_maxsize`` connections stay open.
    Endpoints are reached directly, without a proxy. Closing the adapter does not close the client.
    """

    def __init__(
        self,
        client: Client,
        *,
        port: str = "",
        tag: str = "",
        zone: str = "",
        pool_connections: int = 100,
        pool_maxsize: int = 10,
    ) -> None:
        if not isinstance(client, Client):
            raise TypeError("ServiceAdapter requires a Client")
        super().__init__()
        self._client, self._port, self._tag, self._zone = client, port, tag, zone
        self._sizes = pool_connections, pool_maxsize
        self._pools: dict[str, HTTPAdapter] = {}

    def _pool(self, service: str) -> HTTPAdapter:
        if service not in self._pools:
            pool = HTTPAdapter()
            pool.init_poolmanager(*self._sizes, server_hostname=service)
            self._pools.setdefault(service, pool)
        return self._pools[service]

    def send(
        self,
        request: requests.PreparedRequest,
        stream: bool = False,
        timeout: Any = None,
        verify: Any = True,
        cert: Any = None,
        proxies: Any = None,
    ) -> requests.Response:
        url = urlsplit(request.url or "")
        name = url.hostname or ""
        if url.port is not None:
            raise requests.exceptions.InvalidURL(
                "the URL of a service has no port; pass port= to the adapter"
            )
        addressed = request.copy()
        addressed.headers.setdefault("Host", name)
        try:
            service = self._client.lookup(name, port=self._port, tag=self._tag, zone=self._zone)
            for endpoint in service.candidates():
                addressed.url = url._replace(netloc=str(endpoint)).geturl()
                try:
                    response = self._pool(name).send(addressed, stream, timeout, verify, cert)
                except requests.ConnectionError as error:
                    if not _not_sent(error):
                        raise
                    failure = error
                else:
                    # Redirects and authentication continue with the service, not the endpoint.
                    response.url, response.request = url.geturl(), request
                    response.connection = self  # type: ignore[assignment]
                    return response
        except SuperClusterError as error:
            raise requests.ConnectionError(str(error), request=request) from error
        raise failure

    def close(self) -> None:
        for pool in list(self._pools.values()):
            pool.close()

"""One HTTP connection to one server."""

from __future__ import annotations

import _socket
import contextlib
import encodings.idna  # noqa: F401 - a fork during its lazy import would block the child
import http.client
import ipaddress
import json
import os
import socket
import ssl
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import urlsplit

from ._background import end_if_inherited
from ._credentials import TLS
from .errors import (
    InvalidError,
    SuperClusterError,
    UnauthenticatedError,
    UnavailableError,
    from_json,
)

if TYPE_CHECKING:
    from ._regions import Regions

_FAILOVER = "X-Failover"
_CONNECT_TIMEOUT = 2.0
_MAX_MESSAGE = 64 << 20

FAILURES = (OSError, http.client.HTTPException, ValueError, TypeError, KeyError, AttributeError)
"""What a broken connection or a malformed response can raise."""

_KIND_BY_STATUS = {401: "unauthenticated", 403: "denied", 413: "too-large", 429: "busy"}


def _is_unknown_path(body: dict[str, Any]) -> bool:
    if reason := body.get("reason"):
        return bool(reason == "unknown-path")
    # Servers of release 0.5.0 send no reason. Their message can no longer change.
    return str(body["message"]).startswith("path ")


class Server(NamedTuple):
    """The address of a server."""

    url: str
    secure: bool
    host: str
    port: int
    path: str

    @classmethod
    def parse(cls, url: str) -> Server:
        url = url.strip().rstrip("/")
        if any(character in url for character in "@?#"):
            raise InvalidError("a server URL cannot contain credentials, a query or a fragment")
        try:
            parts = urlsplit(url)
            secure = parts.scheme == "https"
            port = parts.port or (443 if secure else 80)
        except ValueError as error:
            raise InvalidError(f"the server URL {url!r} is invalid: {error}") from None
        if parts.scheme not in ("http", "https") or not parts.hostname or " " in url:
            raise InvalidError(f"the server {url!r} must be a URL such as http://127.0.0.1:8500")
        return cls(url, secure, parts.hostname, port, parts.path)

    @property
    def loopback(self) -> bool:
        try:
            return ipaddress.ip_address(self.host).is_loopback
        except ValueError:
            return self.host == "localhost"


class HandshakeError(UnauthenticatedError):
    """TLS failed with one server. Another server may be configured correctly."""


class Connection:
    """One thread uses a connection, but any thread can interrupt it."""

    def __init__(self, server: Server, tls: TLS, regions: Regions | None = None) -> None:
        self.server = server
        self.interrupted = False
        self.used = False
        """Whether a request may have reached the server."""
        self._tls = tls
        self._regions = regions
        self._http = http.client.HTTPConnection(server.host, server.port)
        self._socket: socket.socket | None = None
        self._response: http.client.HTTPResponse | None = None
        self._token = ""
        self._headers: dict[str, str] = {}

    @property
    def reusable(self) -> bool:
        return self._http.sock is not None and not self.interrupted

    def _connect(self, timeout: float) -> socket.socket:
        sock = socket.create_connection((self.server.host, self.server.port), timeout)
        self._socket = self._http.sock = sock
        sock.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.server.secure:
            sock = self._tls.context().wrap_socket(sock, server_hostname=self.server.host)
            self._socket = self._http.sock = sock
        return sock

    def ask(self, namespace: str, token: str, timeout: float) -> str | None:
        """Return what the server says about the group of a namespace, or None if it does not."""
        # A server that is known to be in the own region gets no introduction otherwise.
        self._headers = {_FAILOVER: "first", f"{_FAILOVER}-namespace": namespace}
        path = "/api/v1/tenants?page_size=1&read.consistency=CONSISTENCY_LOCAL"
        with contextlib.suppress(SuperClusterError, *FAILURES):  # An error has the answer too.
            self.send("GET", path, None, token, timeout)
        if self._response and " " in self._response.getheader(_FAILOVER, ""):
            return self._response.getheader(f"{_FAILOVER}-group", "")
        return None

    def send(self, method: str, path: str, body: bytes | None, token: str, timeout: float) -> None:
        """Send a request and wait for a successful status. Redirects are errors."""
        end_if_inherited()
        sock = self._socket or self._connect(min(timeout, _CONNECT_TIMEOUT))
        if self.interrupted:
            raise ConnectionAbortedError("the request was canceled")
        sock.settimeout(timeout)
        headers = {"Content-Type": "application/json", "User-Agent": "supercluster-python"}
        headers.update(self._headers)
        if token:
            headers["Authorization"] = f"Bearer {token}"
        if self._regions and (region := self._regions.header(self.server)):
            headers[_FAILOVER] = region
        self._token, self.used = token, True
        # A server can reject a request before it has read all of it. Its response says why.
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):
            self._http.request(method, self.server.path + path, body, headers)
        self._response = self._http.getresponse()
        if self._regions and _FAILOVER in headers:
            self._regions.note(self.server, self._response.getheader(_FAILOVER, ""))
        if self._response.status != 200:
            raise self._rejection(self._response)

    def read(self) -> dict[str, Any]:
        """Return the body of the response."""
        assert self._response is not None
        body = json.loads(self._response.read(_MAX_MESSAGE))
        if not isinstance(body, dict):
            raise ValueError("it is not a JSON object")
        return body

    def lines(self, silence: float) -> Iterator[dict[str, Any]]:
        """Return the lines of a streamed response, waiting at most ``silence`` for more data."""
        assert self._response is not None
        assert self._socket is not None
        self._socket.settimeout(silence)
        while line := self._response.readline(_MAX_MESSAGE):
            if len(line) == _MAX_MESSAGE:
                raise ValueError("a line is longer than 64 MiB")
            if not line.endswith(b"\n"):
                raise ConnectionResetError("the stream ended in the middle of a message")
            if not line.isspace():
                body = json.loads(line)
                if body.get("error"):
                    raise self._error(body["error"])
                yield body
        self._response.close()

    def _error(self, body: dict[str, Any]) -> SuperClusterError:
        if self._token:
            for key in ("message", "hint"):
                body[key] = str(body.get(key, "")).replace(self._token, "[token]")
        return from_json(body)

    def _rejection(self, response: http.client.HTTPResponse) -> SuperClusterError:
        with contextlib.suppress(*FAILURES):
            body = self.read()
            if body.get("kind") == "not-found" and _is_unknown_path(body):
                # This must not be mistaken for a missing entry.
                body.update(kind="unsupported", hint="check the URL of the server")
            if body.get("kind"):
                return self._error(body)
        # The response is from a proxy or from another program.
        status = response.status
        kind = _KIND_BY_STATUS.get(status, "unavailable" if status >= 500 else "unsupported")
        hint = "check that the URL is that of the HTTP API" if kind == "unsupported" else ""
        if status == 400 and not self.server.secure:
            hint += "; if this port uses TLS, use https://"
        message = f"{self.server.url} responded with HTTP status {status}"
        return from_json({"kind": kind, "message": message, "hint": hint})

    def explain(self, cause: Exception) -> SuperClusterError:
        """Convert an exception that the use of this connection raised."""
        end_if_inherited()
        if isinstance(cause, SuperClusterError):
            return cause
        url = self.server.url
        error: SuperClusterError
        if isinstance(cause, ssl.SSLError) and cause.errno == ssl.SSL_ERROR_SSL:
            if "EOF" in str(cause.reason):
                error = UnavailableError(f"{url} closed the connection")
            else:
                hint = "check the scheme of the URL, ca_file and cert_file"
                if cause.reason in ("WRONG_VERSION_NUMBER", "RECORD_LAYER_FAILURE"):
                    hint = "this port does not seem to use TLS; check the port, or use http://"
                error = HandshakeError(f"TLS with {url} failed: {cause}", hint=hint)
        elif isinstance(cause, ConnectionResetError | BrokenPipeError) and not self._response:
            hint = "check that the port is that of the HTTP API, not of gRPC, and check the scheme"
            error = UnavailableError(f"cannot reach {url}: {cause}", hint=hint)
        elif isinstance(cause, OSError):
            error = UnavailableError(f"cannot reach {url}: {cause}")
        else:
            reason = cause if type(cause) is ValueError else type(cause).__name__
            error = UnavailableError(
                f"{url} sent an invalid response: {reason}",
                hint="check that the URL is that of the HTTP API, not of gRPC",
            )
        error.__cause__ = cause.with_traceback(None)
        return error

    def interrupt(self) -> None:
        """Make the thread that uses the connection return."""
        self.interrupted = True
        if self._socket:
            # SSLSocket.shutdown would also discard the TLS state while the other thread uses it.
            # gevent replaces socket.socket with a class that is not derived from the native one.
            native = isinstance(self._socket, _socket.socket)
            shutdown = _socket.socket.shutdown if native else type(self._socket).shutdown
            with contextlib.suppress(OSError):
                shutdown(self._socket, socket.SHUT_RDWR)

    def close(self) -> None:
        with contextlib.suppress(OSError):
            self._http.close()
            if self._response:
                self._response.close()

    def abandon(self) -> None:
        """In a forked child, release the descriptor without ending the parent's connection."""
        if self._socket:
            with contextlib.suppress(OSError):
                os.close(self._socket.detach())

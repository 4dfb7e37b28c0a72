"""Registers an instance, and keeps it registered with heartbeats."""

from __future__ import annotations

import contextlib
import os
import re
import threading
import time
import uuid
from collections.abc import Callable, Mapping, Sequence
from typing import Any, TypedDict
from urllib.parse import quote, urlencode

from ._connection import Connection
from ._threads import in_thread, start_thread
from ._transport import Transport
from .errors import InvalidError, NotFoundError, SuperClusterError


class InstanceOptions(TypedDict, total=False):
    """The optional arguments of ``register``. Durations are in seconds."""

    instance: str
    """The ID. Registrations with one ID share an instance. Default: ``ADDRESS-PORT-RANDOM``."""
    ttl: float
    """The time without a heartbeat after which the instance is critical. Default: 15."""
    zone: str
    weight: int
    tags: Sequence[str]
    ports: Mapping[str, int]
    metadata: Mapping[str, str]
    sidecar_port: int
    """The port on which the instance's sidecar accepts calls from the mesh."""
    proxyless: bool
    """Whether the instance is an xDS-enabled gRPC server that terminates mutual TLS itself."""
    deregister_after: float
    """Removes the instance once critical for this long. Default: 60, or never with ``instance``."""


def _describe(service: str, address: str, port: int, options: InstanceOptions) -> dict[str, Any]:
    if unknown := options.keys() - InstanceOptions.__annotations__.keys():
        raise TypeError(f"register() got an unexpected keyword argument {min(unknown)!r}")
    if isinstance(options.get("tags"), str):
        raise InvalidError("tags must be a list of strings, not a string")
    if not options.get("instance"):
        # During a restart, two processes have one address. Each must remove only its own instance.
        host = re.sub(r"[^0-9A-Za-z.]", "-", address).lstrip("-")
        unique = f"{host}-{port}-{uuid.uuid4().hex[:8]}"
        options = {"deregister_after": 60, **options, "instance": unique}
    instance = {
        "service": service,
        "id": options.get("instance", ""),
        "address": address,
        "port": port,
        "zone": options.get("zone", ""),
        "weight": options.get("weight", 0),
        "tags": list(options.get("tags", ())),
        "ports": dict(options.get("ports", {})),
        "metadata": dict(options.get("metadata", {})),
        "checks": [{"type": "CHECK_TYPE_TTL", "ttl": f"{options.get('ttl', 15):.3f}s"}],
    }
    # A server without the mesh rejects these fields, so they are sent only if they are set.
    if sidecar_port := options.get("sidecar_port"):
        instance["sidecar_port"] = sidecar_port
    if proxyless := options.get("proxyless"):
        instance["proxyless"] = proxyless
    if "deregister_after" in options:
        instance["deregister_after"] = f"{options['deregister_after']:.3f}s"
    return instance


class Registration:
    """A registered instance. It belongs to the process that registered it, not to forks."""

    def __init__(
        self,
        transport: Transport,
        scope: dict[str, str],
        report: Callable[[SuperClusterError], None],
        active: set[Registration],
        service: str,
        address: str,
        port: int,
        options: InstanceOptions,
    ) -> None:
        self._transport, self._scope, self._report, self._active = transport, scope, report, active
        self._instance = {**scope, **_describe(service, address, port, options)}
        self._interval = options.get("ttl", 15) / 3
        self._pid = os.getpid()
        self._stopped = threading.Event()
        self._registering = threading.RLock()
        self._removed = False
        self.service = service
        self.instance: str = self._register(None)["instance"]["id"]
        """The ID of the instance."""
        active.add(self)
        problem = self._beat("")
        start_thread("heartbeat", lambda: self._run(problem))

    def _register(self, timeout: float | None) -> dict[str, Any]:
        request_id = uuid.uuid4().hex
        body = {"instance": self._instance, "options": {"request_id": request_id}}
        return self._transport.call(
            "POST",
            "/api/v1/instances",
            body,
            Connection.read,
            timeout=timeout,
            request_id=request_id,
        )

    def _heartbeat(self, timeout: float) -> bool:
        """Return whether the region knows the instance."""
        body = {"targets": [{**self._scope, "service": self.service, "instance": self.instance}]}
        reply = self._transport.call(
            "POST", "/api/v1/heartbeat", body, Connection.read, timeout=timeout
        )
        return not reply.get("unknown")

    def _beat(self, previous_problem: str) -> str:
        """Send a heartbeat, and return the kind of the error if it failed."""
        timeout = min(max(self._interval, 1.0), self._transport.timeout)
        try:
            if not self._heartbeat(timeout):
                with self._registering:
                    if self._stopped.is_set():
                        return ""
                    self._register(timeout)
                self._heartbeat(timeout)
        except SuperClusterError as error:
            if error.kind != previous_problem and not self._stopped.is_set():
                error.message = f"the heartbeat of {self.service} failed: {error.message}"
                self._report(error)
            return error.kind
        return ""

    def _run(self, problem: str) -> None:
        due = time.monotonic() + self._interval
        while not self._stopped.wait(due - time.monotonic()):
            due = time.monotonic() + self._interval
            problem = self._beat(problem)

    def close(self, *, drain: float = 0, timeout: float | None = None) -> None:
        """Stop the heartbeats and deregister the instance. In a forked child, do nothing.

        With ``drain``, the instance receives no new requests and is removed after that many
        seconds, unless another registration with the same ID sends a heartbeat. If the call fails,
        it can be repeated.
        """
        if self._pid != os.getpid():
            return
        self._stopped.set()
        request_id = uuid.uuid4().hex
        query = {**self._scope, "options.request_id": request_id}
        if drain:
            query |= {"drain": f"{drain:.3f}s", "handover": "true"}
        instance = quote(self.instance, safe="")
        path = f"/api/v1/services/{self.service}/instances/{instance}?{urlencode(query)}"
        with self._registering:
            if self._removed:
                return
            with contextlib.suppress(NotFoundError):
                self._transport.call(
                    "DELETE", path, None, Connection.read, timeout=timeout, request_id=request_id
                )
            self._removed = True
            self._active.discard(self)

    async def aclose(self, *, drain: float = 0, timeout: float | None = None) -> None:
        """Like ``close``, but without blocking the event loop."""
        await in_thread(lambda: self.close(drain=drain, timeout=timeout), finish=True)

    def __enter__(self) -> Registration:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

    async def __aenter__(self) -> Registration:
        return self

    async def __aexit__(self, *_exception: object) -> None:
        await self.aclose()

"""Reads and writes keys, which can consist of any bytes."""

from __future__ import annotations

import base64
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

from ._connection import Connection
from ._transport import Transport
from .entries import WriteOptions, write_options
from .lease import Lease


@dataclass(frozen=True, slots=True)
class KeyValue:
    """One version of a key."""

    key: bytes
    value: bytes
    create_revision: int
    revision: int
    """The revision of the last write, for ``expect_revision``."""
    version: int
    lease: int
    """The ID of the lease that the key is attached to, or 0."""


def to_bytes(data: str | bytes) -> bytes:
    return data.encode() if isinstance(data, str) else data


def encode(data: str | bytes) -> str:
    return base64.b64encode(to_bytes(data)).decode()


def _parse(kv: dict[str, Any]) -> KeyValue:
    numbers = ("create_revision", "modify_revision", "version", "lease")
    key, value = base64.b64decode(kv["key"]), base64.b64decode(kv.get("value", ""))
    return KeyValue(key, value, *(int(kv.get(name, 0)) for name in numbers))


class Keys:
    """The calls for the keys of one namespace."""

    def __init__(self, transport: Transport, scope: dict[str, str]) -> None:
        self._transport = transport
        self._scope = scope

    def get(self, key: str | bytes, timeout: float | None) -> KeyValue:
        path = f"/api/v1/kv/key?{urlencode({**self._scope, 'key': encode(key)})}"
        return self._transport.call(
            "GET", path, None, lambda connection: _parse(connection.read()["kv"]), timeout=timeout
        )

    def page(
        self, prefix: str | bytes, token: str, timeout: float | None
    ) -> tuple[list[KeyValue], str]:
        """Return one page of a list, and the token of the next one."""

        def read(connection: Connection) -> tuple[list[KeyValue], str]:
            body = connection.read()
            return [_parse(kv) for kv in body.get("kvs", ())], body.get("next_page_token", "")

        query = {"range.key": encode(prefix), "range.prefix": "true", "page_token": token}
        path = f"/api/v1/kv/keys?{urlencode({**self._scope, **query})}"
        return self._transport.call("GET", path, None, read, timeout=timeout)

    def put(
        self,
        key: str | bytes,
        value: str | bytes,
        lease: Lease | int | None,
        create_only: bool,
        options: WriteOptions,
    ) -> int:
        lease_id = lease.id if isinstance(lease, Lease) else lease or 0
        put = {"key": encode(key), "value": encode(value), "lease": str(lease_id)}
        return int(self._write("put", put, key, create_only, options)["header"]["revision"])

    def delete(self, key: str | bytes, options: WriteOptions) -> bool:
        response = self._write("delete", {"range": {"key": encode(key)}}, key, False, options)
        return int(response.get("deleted", 0)) > 0

    def _write(
        self,
        verb: str,
        operation: dict[str, Any],
        key: str | bytes,
        create_only: bool,
        options: WriteOptions,
    ) -> dict[str, Any]:
        write = write_options(options)
        conditions: list[tuple[str | bytes, str, int]] = []
        if fence := options.get("fence"):
            conditions.append((fence.lock, "TARGET_LOCK", fence.token))
        if "expect_revision" in options:
            conditions.append((key, "TARGET_MODIFY_REVISION", options["expect_revision"]))
        if create_only:
            conditions.append((key, "TARGET_CREATE_REVISION", 0))
        compare = [
            {"range": {"key": encode(name)}, "target": target, "number": str(number)}
            for name, target, number in conditions
        ]
        return self._transport.call(
            "POST",
            f"/api/v1/kv/{verb}",
            {**self._scope, verb: operation, "compare": compare, "options": write},
            Connection.read,
            timeout=options.get("timeout"),
            request_id=write["request_id"],
        )

"""Reads and writes single config entries."""

from __future__ import annotations

import base64
import json
import uuid
from dataclasses import dataclass
from typing import Any, Literal, NamedTuple, TypedDict
from urllib.parse import quote, urlencode

from ._connection import Connection
from ._target import Entry
from ._transport import Transport
from .errors import ConflictError, InvalidError, NotFoundError, TooLargeError
from .layers import encodable

Format = Literal["json", "yaml", "toml", "text"]

_MAX_VALUE = 1 << 20


class Fence(NamedTuple):
    """The name of a lock, and the fencing token of one of its holders."""

    lock: str
    token: int


class WriteOptions(TypedDict, total=False):
    """The optional arguments of ``put`` and ``delete``."""

    expect_revision: int
    """Fails with ConflictError unless the entry has this ``revision``, as from ``get_entry``."""
    fence: Fence
    """Fails with ConflictError unless the token holds the lock, as from ``Lock.fence``."""
    message: str
    """The reason for the change, which the history shows."""
    request_id: str
    """Repeats a write that failed with OutcomeUnknownError. Default: a random ID."""
    timeout: float


@dataclass(frozen=True, slots=True)
class StoredEntry:
    """A config entry as it is stored."""

    name: str
    text: str
    format: str
    revision: int
    """The revision in the home region of the entry, for ``expect_revision``."""
    override: bool = False
    """Whether the text is a temporary override of the region. A write rejects its revision."""


def record_path(collection: str, name: str) -> str:
    if any(segment in ("", ".", "..") for segment in name.split("/")):
        raise InvalidError(f"the name {name!r} has a segment that is empty, '.' or '..'")
    return f"/api/v1/{collection}/{quote(name)}"


def write_options(options: WriteOptions) -> dict[str, str]:
    if unknown := options.keys() - WriteOptions.__annotations__.keys():
        raise TypeError(f"got an unexpected keyword argument {min(unknown)!r}")
    if options.get("expect_revision", 1) < 1:
        raise InvalidError("expect_revision must be positive", hint="or pass create_only=True")
    if not isinstance(options.get("fence", Fence("", 0)), Fence):
        raise TypeError("fence must be a Fence, such as lock.fence")
    request_id = options.get("request_id") or uuid.uuid4().hex
    return {"request_id": request_id, "message": options.get("message", "")}


def _encode(value: Any, format: Format | None) -> tuple[bytes, Format]:
    if format not in (None, "json", "yaml", "toml", "text"):
        raise InvalidError("format must be json, yaml, toml or text")
    if format and isinstance(value, (str, bytes)):
        return value.encode() if isinstance(value, str) else value, format
    if isinstance(value, bytes):
        raise InvalidError("bytes require a format", hint='pass one, such as format="text"')
    if format not in (None, "json"):
        raise InvalidError(f"a value in the format {format} must be a string")
    try:
        text = json.dumps(
            value, default=encodable, allow_nan=False, ensure_ascii=False, separators=(",", ":")
        )
    except (TypeError, ValueError) as error:
        raise InvalidError(f"the value cannot be stored as JSON: {error}") from None
    return text.encode(), "json"


class Entries:
    """The unary calls for the config entries of one namespace."""

    def __init__(self, transport: Transport, scope: dict[str, str]) -> None:
        self._transport = transport
        self._scope = scope

    def get(self, name: str, timeout: float | None, ignore_overrides: bool = False) -> StoredEntry:
        def read(connection: Connection) -> StoredEntry:
            config = connection.read()["config"]
            return StoredEntry(
                name,
                base64.b64decode(config.get("value", "")).decode(),
                config.get("format", "FORMAT_TEXT").removeprefix("FORMAT_").lower(),
                int(config["source"]["revision"]),
                bool(config["source"].get("override_expires")),
            )

        path = f"{record_path('config', name)}?{urlencode(self._scope)}"
        if ignore_overrides:
            path += "&ignore_overrides=true"
        return self._transport.call("GET", path, None, read, timeout=timeout)

    def get_value(self, name: str, raw: bool, timeout: float | None) -> Entry:
        """Read an entry in the form that a subscription has."""
        if raw:
            stored = self.get(name, timeout)
            return Entry(name, stored.revision, stored.format, stored.text)

        def read(connection: Connection) -> Entry:
            body = connection.read()
            if body["config"].get("format", "FORMAT_TEXT") == "FORMAT_TEXT":
                return Entry(name, 0, "text", json.loads(body["json"]))
            return Entry(name, 0, "json", body["json"])

        path = f"{record_path('config', name)}?{urlencode(self._scope)}&as_json=true"
        try:
            return self._transport.call("GET", path, None, read, timeout=timeout)
        except InvalidError as error:
            if error.field != "as_json":
                raise
            return Entry(name, 0, "json", "", error.message)

    def put(
        self, name: str, value: Any, format: Format | None, create_only: bool, options: WriteOptions
    ) -> int:
        data, format = _encode(value, format)
        if len(data) > _MAX_VALUE:
            raise TooLargeError(f"the value of {name} has {len(data):,} bytes; the limit is 1 MiB")
        write = write_options(options)
        config = {"value": base64.b64encode(data).decode(), "format": f"FORMAT_{format.upper()}"}
        if "fence" in options:
            return self._fenced("put", {"name": name, **config}, create_only, options)
        body = {
            "config": {**self._scope, **config},
            "create_only": create_only,
            "expect_revision": str(options.get("expect_revision", 0)),
            "options": write,
        }
        return self._write("PUT", record_path("config", name), body, write["request_id"], options)

    def delete(self, name: str, options: WriteOptions) -> int:
        write = write_options(options)
        if "fence" in options:
            return self._fenced("delete", {"name": name}, False, options)
        query = {**self._scope, "expect_revision": str(options.get("expect_revision", 0))}
        query.update({f"options.{key}": value for key, value in write.items()})
        path = f"{record_path('config', name)}?{urlencode(query)}"
        return self._write("DELETE", path, None, write["request_id"], options)

    def _fenced(
        self, verb: str, operation: dict[str, str], create_only: bool, options: WriteOptions
    ) -> int:
        write, name, (lock, token) = write_options(options), operation["name"], options["fence"]
        conditions = [(lock, "TARGET_LOCK", token)]
        if "expect_revision" in options:
            conditions.append((name, "TARGET_MODIFY_REVISION", options["expect_revision"]))
        if create_only:
            conditions.append((name, "TARGET_CREATE_REVISION", 0))
        compare = [{"name": n, "target": t, "number": str(number)} for n, t, number in conditions]
        body = {**self._scope, "compare": compare, "then": [{verb: operation}], "options": write}

        def read(connection: Connection) -> int:
            response = connection.read()
            if not response.get("succeeded"):
                other = ", or the entry is at another revision" if len(compare) > 1 else ""
                raise ConflictError(f"token {token} does not hold lock {lock!r}{other}")
            if verb == "delete" and not int(response["results"][0].get("deleted", 0)):
                raise NotFoundError(f"config {name!r} does not exist")
            return int(response["header"]["revision"])

        timeout, request_id = options.get("timeout"), write["request_id"]
        return self._transport.call(
            "POST", "/api/v1/txn", body, read, timeout=timeout, request_id=request_id
        )

    def _write(
        self,
        method: str,
        path: str,
        body: dict[str, Any] | None,
        request_id: str,
        options: WriteOptions,
    ) -> int:
        return self._transport.call(
            method,
            path,
            body,
            lambda connection: int(connection.read()["header"]["revision"]),
            timeout=options.get("timeout"),
            request_id=request_id,
        )

"""One version of a secret, and the call that reveals it."""

from __future__ import annotations

import base64
import builtins
import contextlib
import http.client
from datetime import datetime
from typing import Any, NoReturn
from urllib.parse import urlencode

from ._connection import Connection
from ._transport import Transport
from .entries import record_path
from .errors import DecodeError, InvalidError, NotFoundError


class Secret:
    """The fields of one version. Printing it shows no value, and it cannot be serialized."""

    __slots__ = ("_deadline", "_expires", "_fields", "_name", "_revision", "_version")

    def __init__(
        self,
        name: str,
        version: int,
        fields: dict[str, str | builtins.bytes],
        expires: datetime | None = None,
    ) -> None:
        self._name, self._version, self._expires = name, version, expires
        self._fields = dict(sorted(fields.items()))
        self._deadline = expires.timestamp() if expires else None
        self._revision = 0
        """The revision of the region at which the version was read."""

    @property
    def name(self) -> str:
        """The name of the secret."""
        return self._name

    @property
    def version(self) -> int:
        """The number of the version."""
        return self._version

    @property
    def expires(self) -> datetime | None:
        """The time at which the version expires, if it does."""
        return self._expires

    def field(self, name: str) -> str:
        """Return a text field. Raises NotFoundError if it is missing, or DecodeError if binary."""
        value = self._find(name)
        if isinstance(value, str):
            return value
        message = f"the field {name!r} of the secret {self._name} is not UTF-8 text"
        raise DecodeError(message, hint="read it with bytes()")

    __getitem__ = field
    __iter__ = None

    def bytes(self, name: str) -> builtins.bytes:
        """Return a text or binary field. Raises NotFoundError if it is missing."""
        value = self._find(name)
        return value.encode() if isinstance(value, str) else value

    def fields(self) -> dict[str, str | builtins.bytes]:
        """Return a plain copy of all fields: ``str`` for text, and ``bytes`` for the others."""
        return dict(self._fields)

    def names(self) -> list[str]:
        """Return the sorted names of the fields."""
        return list(self._fields)

    def __contains__(self, name: object) -> bool:
        return name in self._fields

    def __eq__(self, other: object) -> bool:
        if not isinstance(other, Secret):
            return NotImplemented
        same = self._name == other._name and self._version == other._version
        return same and self._fields == other._fields

    def __hash__(self) -> int:
        return hash((self._name, self._version))

    def __repr__(self) -> str:
        return f"<Secret {self._name} version {self._version} with the fields {self.names()}>"

    def __copy__(self) -> Secret:
        return self

    def __deepcopy__(self, _memo: object) -> Secret:
        return self

    def __reduce__(self) -> NoReturn:
        raise TypeError("a Secret cannot be pickled; pass on the fields that are needed")

    def _find(self, name: str) -> str | builtins.bytes:
        if name not in self._fields:
            hint = f"its fields are {', '.join(self._fields)}" if self._fields else ""
            raise NotFoundError(f"the secret {self._name} has no field {name!r}", hint=hint)
        return self._fields[name]


def _parse(name: str, body: dict[str, Any]) -> Secret:
    value, version = body.get("value") or {}, body["version"]
    fields = dict(value.get("fields") or {})
    if not all(isinstance(text, str) for text in fields.values()):
        raise TypeError("a field is not a string")
    for key, data in (value.get("binary_fields") or {}).items():
        fields[key] = base64.b64decode(data, validate=True)
    expires = datetime.fromisoformat(version["expires"]) if version.get("expires") else None
    secret = Secret(name, int(version["version"]), fields, expires)
    secret._revision = int((body.get("header") or {}).get("revision", 0))
    return secret


class Secrets:
    """Reveals the secrets of one namespace."""

    def __init__(self, transport: Transport, scope: dict[str, str]) -> None:
        self._transport = transport
        self._scope = scope

    def reveal(
        self,
        name: str,
        version: int | None = None,
        previous: bool = False,
        timeout: float | None = None,
    ) -> Secret:
        query = dict(self._scope)
        if version is not None:
            if type(version) is not int or version < 1:
                raise InvalidError("version must be a positive integer")
            if previous:
                raise InvalidError("previous cannot be combined with version")
            query["version"] = str(version)
        if previous:
            query["previous"] = "true"

        def read(connection: Connection) -> Secret:
            # These exceptions can hold the response, so they must not become the cause of an error.
            with contextlib.suppress(
                http.client.HTTPException, ValueError, TypeError, KeyError, AttributeError
            ):
                return _parse(name, connection.read())
            raise ValueError("it is incomplete, or is not a secret")

        path = f"{record_path('secrets', name)}?{urlencode(query)}"
        return self._transport.call("GET", path, None, read, timeout=timeout)

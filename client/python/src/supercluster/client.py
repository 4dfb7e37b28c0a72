"""The client for programs that use threads."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, TypeVar, overload

from ._coordination import Coordination
from ._decode import Decoder
from ._views import MISSING
from .discovery import Service
from .entries import Format, StoredEntry, WriteOptions
from .flags import Flags
from .handle import Handle
from .layers import LayeredHandle, LayersView
from .registration import InstanceOptions, Registration
from .secret import Secret
from .secret_handle import SecretHandle

if TYPE_CHECKING:
    from typing import Unpack

T = TypeVar("T")


class Client(Coordination):
    """A client of one region. Any number of threads can share it, and it survives ``fork``.

    Its handles keep working when the client itself is no longer referenced. A program does not
    have to close it before it exits.
    """

    @overload
    def watch(
        self,
        name: str,
        *,
        type: type[T],
        default: T = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> Handle[T]: ...
    @overload
    def watch(
        self,
        name: str,
        *,
        decode: Callable[[Any], T],
        type: Any = ...,
        default: T = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> Handle[T]: ...
    @overload
    def watch(
        self,
        name: str,
        *,
        type: Any = ...,
        default: Any = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> Handle[Any]: ...
    def watch(
        self,
        name: str,
        *,
        type: Any = Any,
        decode: Callable[[Any], Any] | None = None,
        default: Any = MISSING,
        raw: bool = False,
        timeout: float | None = None,
    ) -> Handle[Any]:
        """Load a config entry, and return a handle that keeps its value current.

        Args:
            name: The name of the entry.
            type: The type that the value must have, such as ``int``, ``list[str]`` or a dataclass.
            decode: A function that converts the JSON value, and raises an exception to reject it.
            default: The value while the entry does not exist.
            raw: Returns the stored text instead of parsing it.
            timeout: The seconds for which the first load is retried.

        Raises:
            NotFoundError: The entry does not exist, and there is no default.
            DecodeError: The current value is rejected. If a later one is, the previous one stays.
        """
        decoder = Decoder(type, decode, raw, None if default is MISSING else default)
        return self._session.watch_entry(name, decoder, default, timeout)

    @overload
    def watch_prefix(
        self, prefix: str, *, type: type[T], raw: bool = ..., timeout: float | None = ...
    ) -> Handle[Mapping[str, T]]: ...
    @overload
    def watch_prefix(
        self,
        prefix: str,
        *,
        decode: Callable[[Any], T],
        type: Any = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> Handle[Mapping[str, T]]: ...
    @overload
    def watch_prefix(
        self, prefix: str, *, type: Any = ..., raw: bool = ..., timeout: float | None = ...
    ) -> Handle[Mapping[str, Any]]: ...
    def watch_prefix(
        self,
        prefix: str,
        *,
        type: Any = Any,
        decode: Callable[[Any], Any] | None = None,
        raw: bool = False,
        timeout: float | None = None,
    ) -> Handle[Mapping[str, Any]]:
        """Watch all entries under a prefix, as a mapping by full name.

        The mapping is replaced once per revision, so it never shows a part of a transaction. An
        entry that cannot be decoded is reported, and keeps its previous value or is left out.
        """
        decoder = Decoder(type, decode, raw)
        return self._session.watch_prefix(prefix, decoder, timeout)

    @overload
    def watch_layers(
        self,
        *,
        type: type[T],
        defaults: Any = ...,
        shared: str | None = ...,
        service: str | None = ...,
        region: str | None = ...,
        timeout: float | None = ...,
    ) -> LayeredHandle[T]: ...
    @overload
    def watch_layers(
        self,
        *,
        decode: Callable[[Any], T],
        type: Any = ...,
        defaults: Any = ...,
        shared: str | None = ...,
        service: str | None = ...,
        region: str | None = ...,
        timeout: float | None = ...,
    ) -> LayeredHandle[T]: ...
    @overload
    def watch_layers(
        self,
        *,
        type: Any = ...,
        defaults: Any = ...,
        shared: str | None = ...,
        service: str | None = ...,
        region: str | None = ...,
        timeout: float | None = ...,
    ) -> LayeredHandle[Any]: ...
    def watch_layers(
        self,
        *,
        type: Any = Any,
        decode: Callable[[Any], Any] | None = None,
        defaults: Any = None,
        shared: str | None = None,
        service: str | None = None,
        region: str | None = None,
        timeout: float | None = None,
    ) -> LayeredHandle[Any]:
        """Watch the merge of ``defaults`` and three entries, of which later ones take precedence.

        Each layer is optional, and its entry may be missing. The server replaces ``{region}`` in a
        name with its region. ``type`` and ``decode`` apply to the merged value.
        """
        view = LayersView(
            defaults,
            {"shared": shared, "service": service, "region": region},
            Decoder(type, decode),
        )
        return self._session.watch_layers(view, timeout)

    def watch_secret(
        self, name: str, *, optional: bool = False, timeout: float | None = None
    ) -> SecretHandle:
        """Reveal a secret, and return a handle that follows its current version.

        The handle holds None once the version is deleted or expires, or the permission ``reveal``
        is lost. The value is never written to the cache file.

        Raises:
            NotFoundError: There is no readable version, and ``optional`` is false.
            SealedError: No server can decrypt the secret.
        """
        return self._session.watch_secret(name, optional, timeout)

    def get_secret(
        self,
        name: str,
        *,
        version: int | None = None,
        previous: bool = False,
        timeout: float | None = None,
    ) -> Secret:
        """Reveal the current version of a secret, or the given ``version``.

        ``previous`` selects the version that the last rotation replaced, during its overlap period.
        """
        return self._session.secrets.reveal(name, version, previous, timeout)

    def flags(self, prefix: str = "", *, timeout: float | None = None) -> Flags:
        """Return the feature flags whose names start with ``prefix``. The first call loads them."""
        flags = self._session.flag_sets.get(prefix)
        return flags or self._session.flags(prefix, timeout)

    def watch_service(
        self,
        name: str,
        *,
        port: str = "",
        tag: str = "",
        zone: str = "",
        timeout: float | None = None,
    ) -> Handle[Service]:
        """Watch the endpoints of a service.

        ``port`` selects a named port, ``tag`` selects instances, and ``zone`` is the caller's zone.
        """
        return self._session.watch_service((name, port, tag, zone), timeout)

    def lookup(
        self,
        name: str,
        *,
        port: str = "",
        tag: str = "",
        zone: str = "",
        timeout: float | None = None,
    ) -> Service:
        """Return the endpoints of a service. The first call subscribes; later ones read memory."""
        key = name, port, tag, zone
        handle = self._session.lookups.get(key) or self._session.lookup(key, timeout)
        return handle.value

    def register(
        self, service: str, address: str, port: int, **options: Unpack[InstanceOptions]
    ) -> Registration:
        """Register an instance, and send its heartbeats.

        It is deregistered when the registration or the client is closed, or the program exits.
        """
        return self._session.register(service, address, port, options)

    @overload
    def get(
        self,
        name: str,
        *,
        type: type[T],
        default: T = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> T: ...
    @overload
    def get(
        self,
        name: str,
        *,
        decode: Callable[[Any], T],
        type: Any = ...,
        default: T = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> T: ...
    @overload
    def get(
        self,
        name: str,
        *,
        type: Any = ...,
        default: Any = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> Any: ...
    def get(
        self,
        name: str,
        *,
        type: Any = Any,
        decode: Callable[[Any], Any] | None = None,
        default: Any = MISSING,
        raw: bool = False,
        timeout: float | None = None,
    ) -> Any:
        """Read the latest value of an entry from a server. The options are those of ``watch``."""
        decoder = Decoder(type, decode, raw, None if default is MISSING else default)
        return self._session.get(name, decoder, default, timeout)

    def get_entry(
        self, name: str, *, ignore_overrides: bool = False, timeout: float | None = None
    ) -> StoredEntry:
        """Read the text of an entry or of its override, with its format and revision."""
        return self._session.entries.get(name, timeout, ignore_overrides)

    def put(
        self,
        name: str,
        value: Any,
        *,
        format: Format | None = None,
        create_only: bool = False,
        **options: Unpack[WriteOptions],
    ) -> int:
        """Write an entry, and return the revision. Retries never apply the write twice.

        The value is encoded as JSON, even if it is a string. With ``format``, a string or bytes
        are stored as they are.
        """
        return self._session.entries.put(name, value, format, create_only, options)

    def delete(self, name: str, **options: Unpack[WriteOptions]) -> int:
        """Delete an entry, and return the revision."""
        return self._session.entries.delete(name, options)

    def close(self) -> None:
        """Revoke the leases, deregister the instances, write the cache file, and close the rest.

        If a lease or an instance cannot be removed, the error is raised after everything is closed.
        """
        self._session.close()

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_exception: object) -> None:
        self.close()

"""The client for programs that use asyncio."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, TypeVar, overload

from ._async_coordination import AsyncCoordination
from ._decode import Decoder
from ._threads import in_thread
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


class AsyncClient(AsyncCoordination):
    """The methods of Client as coroutines.

    Network and file I/O run on other threads, so they never block the event loop, and values and
    heartbeats stay current while the loop is busy. Callbacks and ``on_error`` run in the loop, and
    can be coroutine functions. ``decode`` and ``token`` functions run on the other threads.
    """

    _in_loop = True

    @overload
    async def watch(
        self,
        name: str,
        *,
        type: type[T],
        default: T = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> Handle[T]: ...
    @overload
    async def watch(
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
    async def watch(
        self,
        name: str,
        *,
        type: Any = ...,
        default: Any = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> Handle[Any]: ...
    async def watch(
        self,
        name: str,
        *,
        type: Any = Any,
        decode: Callable[[Any], Any] | None = None,
        default: Any = MISSING,
        raw: bool = False,
        timeout: float | None = None,
    ) -> Handle[Any]:
        """See ``Client.watch``."""
        decoder = Decoder(type, decode, raw, None if default is MISSING else default)
        return await self._run(
            lambda: self._session.watch_entry(name, decoder, default, timeout), Handle.close
        )

    @overload
    async def watch_prefix(
        self, prefix: str, *, type: type[T], raw: bool = ..., timeout: float | None = ...
    ) -> Handle[Mapping[str, T]]: ...
    @overload
    async def watch_prefix(
        self,
        prefix: str,
        *,
        decode: Callable[[Any], T],
        type: Any = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> Handle[Mapping[str, T]]: ...
    @overload
    async def watch_prefix(
        self, prefix: str, *, type: Any = ..., raw: bool = ..., timeout: float | None = ...
    ) -> Handle[Mapping[str, Any]]: ...
    async def watch_prefix(
        self,
        prefix: str,
        *,
        type: Any = Any,
        decode: Callable[[Any], Any] | None = None,
        raw: bool = False,
        timeout: float | None = None,
    ) -> Handle[Mapping[str, Any]]:
        """See ``Client.watch_prefix``."""
        decoder = Decoder(type, decode, raw)
        return await self._run(
            lambda: self._session.watch_prefix(prefix, decoder, timeout), Handle.close
        )

    @overload
    async def watch_layers(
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
    async def watch_layers(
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
    async def watch_layers(
        self,
        *,
        type: Any = ...,
        defaults: Any = ...,
        shared: str | None = ...,
        service: str | None = ...,
        region: str | None = ...,
        timeout: float | None = ...,
    ) -> LayeredHandle[Any]: ...
    async def watch_layers(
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
        """See ``Client.watch_layers``."""
        view = LayersView(
            defaults,
            {"shared": shared, "service": service, "region": region},
            Decoder(type, decode),
        )
        return await self._run(lambda: self._session.watch_layers(view, timeout), Handle.close)

    async def watch_secret(
        self, name: str, *, optional: bool = False, timeout: float | None = None
    ) -> SecretHandle:
        """See ``Client.watch_secret``."""
        return await self._run(
            lambda: self._session.watch_secret(name, optional, timeout), Handle.close
        )

    async def get_secret(
        self,
        name: str,
        *,
        version: int | None = None,
        previous: bool = False,
        timeout: float | None = None,
    ) -> Secret:
        """See ``Client.get_secret``."""
        return await self._run(
            lambda: self._session.secrets.reveal(name, version, previous, timeout)
        )

    async def flags(self, prefix: str = "", *, timeout: float | None = None) -> Flags:
        """See ``Client.flags``."""
        flags = self._session.flag_sets.get(prefix)
        return flags or await self._run(lambda: self._session.flags(prefix, timeout))

    async def watch_service(
        self,
        name: str,
        *,
        port: str = "",
        tag: str = "",
        zone: str = "",
        timeout: float | None = None,
    ) -> Handle[Service]:
        """See ``Client.watch_service``."""
        return await self._run(
            lambda: self._session.watch_service((name, port, tag, zone), timeout), Handle.close
        )

    async def lookup(
        self,
        name: str,
        *,
        port: str = "",
        tag: str = "",
        zone: str = "",
        timeout: float | None = None,
    ) -> Service:
        """See ``Client.lookup``."""
        key = name, port, tag, zone
        handle = self._session.lookups.get(key) or await self._run(
            lambda: self._session.lookup(key, timeout)
        )
        return handle.value

    async def register(
        self, service: str, address: str, port: int, **options: Unpack[InstanceOptions]
    ) -> Registration:
        """See ``Client.register``."""
        return await self._run(
            lambda: self._session.register(service, address, port, options), Registration.close
        )

    @overload
    async def get(
        self,
        name: str,
        *,
        type: type[T],
        default: T = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> T: ...
    @overload
    async def get(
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
    async def get(
        self,
        name: str,
        *,
        type: Any = ...,
        default: Any = ...,
        raw: bool = ...,
        timeout: float | None = ...,
    ) -> Any: ...
    async def get(
        self,
        name: str,
        *,
        type: Any = Any,
        decode: Callable[[Any], Any] | None = None,
        default: Any = MISSING,
        raw: bool = False,
        timeout: float | None = None,
    ) -> Any:
        """See ``Client.get``."""
        decoder = Decoder(type, decode, raw, None if default is MISSING else default)
        return await self._run(lambda: self._session.get(name, decoder, default, timeout))

    async def get_entry(
        self, name: str, *, ignore_overrides: bool = False, timeout: float | None = None
    ) -> StoredEntry:
        """See ``Client.get_entry``."""
        return await self._run(lambda: self._session.entries.get(name, timeout, ignore_overrides))

    async def put(
        self,
        name: str,
        value: Any,
        *,
        format: Format | None = None,
        create_only: bool = False,
        **options: Unpack[WriteOptions],
    ) -> int:
        """See ``Client.put``."""
        return await self._run(
            lambda: self._session.entries.put(name, value, format, create_only, options)
        )

    async def delete(self, name: str, **options: Unpack[WriteOptions]) -> int:
        """See ``Client.delete``."""
        return await self._run(lambda: self._session.entries.delete(name, options))

    async def close(self) -> None:
        """See ``Client.close``."""
        await in_thread(self._session.close, finish=True)

    aclose = close

    async def __aenter__(self) -> AsyncClient:
        return self

    async def __aexit__(self, *_exception: object) -> None:
        await self.close()

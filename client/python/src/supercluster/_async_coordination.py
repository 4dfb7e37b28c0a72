"""The methods of AsyncClient for keys, leases, locks and elections."""

from __future__ import annotations

import asyncio
import contextlib
import functools
from collections import deque
from collections.abc import AsyncIterator, Callable
from typing import TYPE_CHECKING, cast

from ._claim import Claim, LockOptions
from ._lock_watch import Holder
from ._session import BaseClient
from ._threads import in_thread, start_thread
from .entries import WriteOptions
from .keys import KeyValue
from .lease import Lease
from .lock import Leadership, Lock

if TYPE_CHECKING:
    from typing import Unpack


class AsyncCoordination(BaseClient):
    async def _run[T](self, call: Callable[[], T], undo: Callable[[T], object] | None = None) -> T:
        self._session.callbacks.use_running_loop()
        return await in_thread(call, undo=undo)

    async def _claim[L: Lock](
        self, kind: type[L], name: str, options: LockOptions, timeout: float | None, *, wait: bool
    ) -> L | None:
        self._session.callbacks.use_running_loop()
        return await Claim(self._session.leases, kind, name, options, wait=wait).aresult(timeout)

    async def grant(self, ttl: float, *, timeout: float | None = None) -> Lease:
        """See ``Client.grant``."""
        return await self._run(lambda: Lease(self._session.leases, ttl, timeout), Lease.revoke)

    async def acquire(
        self, name: str, *, timeout: float | None = None, **options: Unpack[LockOptions]
    ) -> Lock:
        """See ``Client.acquire``. A task that is canceled leaves the queue."""
        return cast(Lock, await self._claim(Lock, name, options, timeout, wait=True))

    async def try_acquire(self, name: str, **options: Unpack[LockOptions]) -> Lock | None:
        """See ``Client.try_acquire``."""
        return await self._claim(Lock, name, options, None, wait=False)

    async def campaign(
        self, name: str, value: str | bytes, *, ttl: float = 15, timeout: float | None = None
    ) -> Leadership:
        """See ``Client.campaign``."""
        options: LockOptions = {"ttl": ttl, "value": value}
        return cast(Leadership, await self._claim(Leadership, name, options, timeout, wait=True))

    async def leader(self, name: str, *, timeout: float | None = None) -> Holder | None:
        """See ``Client.leader``."""
        return await self._run(lambda: self._session.leader(name, timeout))

    async def observe(self, name: str) -> AsyncIterator[Holder | None]:
        """See ``Client.observe``."""
        watch, loop = self._session.watch_lock(name), asyncio.get_running_loop()
        pending: deque[Holder | Exception | None] = deque(maxlen=1024)
        ready = asyncio.Event()

        def push(item: Holder | Exception | None) -> None:
            pending.append(item)
            with contextlib.suppress(RuntimeError):  # The loop is closed.
                loop.call_soon_threadsafe(ready.set)

        def follow() -> None:
            try:
                for leader in watch.leaders():
                    push(leader)
            except Exception as error:
                push(error)

        start_thread("observe", follow)
        try:
            while await ready.wait():
                ready.clear()
                while pending:
                    if isinstance(item := pending.popleft(), Exception):
                        raise item
                    yield item
        finally:
            watch.stop()

    async def get_key(self, key: str | bytes, *, timeout: float | None = None) -> KeyValue:
        """See ``Client.get_key``."""
        return await self._run(lambda: self._session.keys.get(key, timeout))

    async def list_keys(
        self, prefix: str | bytes = b"", *, timeout: float | None = None
    ) -> AsyncIterator[KeyValue]:
        """See ``Client.list_keys``."""
        token = ""
        while True:
            read = functools.partial(self._session.keys.page, prefix, token, timeout)
            page, token = await self._run(read)
            for kv in page:
                yield kv
            if not token:
                return

    async def put_key(
        self,
        key: str | bytes,
        value: str | bytes,
        *,
        lease: Lease | int | None = None,
        create_only: bool = False,
        **options: Unpack[WriteOptions],
    ) -> int:
        """See ``Client.put_key``."""
        return await self._run(
            lambda: self._session.keys.put(key, value, lease, create_only, options)
        )

    async def delete_key(self, key: str | bytes, **options: Unpack[WriteOptions]) -> bool:
        """See ``Client.delete_key``."""
        return await self._run(lambda: self._session.keys.delete(key, options))

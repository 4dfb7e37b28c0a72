"""The commands of the scenario suite for keys, leases, locks and elections."""

import asyncio
import base64
import contextlib
import inspect
import threading
from concurrent.futures import ThreadPoolExecutor

from supercluster import AsyncClient, ClosedError, Fence, Lease, SuperClusterError


async def settle(result):
    return await result if inspect.isawaitable(result) else result


def show(leader):
    return leader.value.decode() if leader else "none"


def conditions(command):
    options = {}
    if "lock" in command:
        options["fence"] = Fence(command["lock"], command["token"])
    if "revision" in command:
        options["expect_revision"] = command["revision"]
    if "lease" in command:
        options["lease"] = int(command["lease"])
    return options


def key(command):
    return base64.b64decode(command["key"])


class Wait:
    """A wait in the background, which the command ``close`` cancels."""

    def __init__(self, close):
        self.close = close


class LockCommands:
    def __init__(self, emit):
        self._emit = emit
        self._client = None
        self._handles = {}
        self._held = {}
        self._tasks = []
        self._threads = ThreadPoolExecutor(64)

    @property
    def _async(self):
        return isinstance(self._client, AsyncClient)

    def _changed(self, command, value):
        self._emit(event="change", handle=command["handle"], value=value)

    def _in_thread(self, call):
        return asyncio.get_running_loop().run_in_executor(self._threads, call)

    async def grant(self, command):
        lease = await settle(self._client.grant(command["ttl_ms"] / 1000))
        self._held[command["handle"]] = lease
        lease.on_lost(lambda error: self._changed(command, error.kind))
        return str(lease.id)

    async def acquire(self, command):
        await self._wait(command, self._client.acquire, permits=command.get("permits", 1))

    async def campaign(self, command):
        await self._wait(command, self._client.campaign, value=command["value"])

    async def _wait(self, command, method, **options):
        options.update(name=command["name"], ttl=command["ttl_ms"] / 1000)
        if "timeout_ms" in command:
            options["timeout"] = command["timeout_ms"] / 1000
        cancel = threading.Event()

        async def run():
            try:
                if self._async:
                    lock = await method(**options)
                else:
                    lock = await self._in_thread(lambda: method(**options, cancel=cancel))
            except asyncio.CancelledError:
                return self._changed(command, "canceled")
            except SuperClusterError as error:
                return self._changed(command, error.kind)
            self._held[command["handle"]] = lock
            self._changed(command, lock.token)
            if not self._async:
                lock.on_lost(lambda error: self._changed(command, error.kind))
            elif (await lock.ended()).kind == "lost":
                self._changed(command, "lost")
            return None

        self._tasks.append(asyncio.create_task(run()))
        self._handles[command["handle"]] = Wait(
            self._tasks[-1].cancel if self._async else cancel.set
        )

    async def try_acquire(self, command):
        permits = command.get("permits", 1)
        lock = await settle(self._client.try_acquire(command["name"], permits=permits))
        self._held[command["handle"]] = lock
        return lock.token if lock else 0

    async def held(self, command):
        return self._held[command["handle"]].error is None

    async def release(self, command):
        held = self._held[command["handle"]]
        if isinstance(held, Lease):
            await settle(held.arevoke() if self._async else held.revoke())
        else:
            await settle(held.arelease() if self._async else held.release())

    async def proclaim(self, command):
        held = self._held[command["handle"]]
        await settle((held.aproclaim if self._async else held.proclaim)(command["value"]))

    async def leader(self, command):
        return show(await settle(self._client.leader(command["name"])))

    async def observe(self, command):
        leaders = self._client.observe(command["name"])

        def follow():
            for leader in leaders:
                self._changed(command, show(leader))

        async def run():
            with contextlib.suppress(ClosedError):
                if not self._async:
                    await self._in_thread(follow)
                async for leader in leaders:
                    self._changed(command, show(leader))

        self._tasks.append(asyncio.create_task(run()))

    async def key_put(self, command):
        data = base64.b64decode(command["data"])
        return await settle(self._client.put_key(key(command), data, **conditions(command)))

    async def key_delete(self, command):
        return await settle(self._client.delete_key(key(command), **conditions(command)))

    async def key_get(self, command):
        kv = await settle(self._client.get_key(key(command)))
        data = base64.b64encode(kv.value).decode()
        return {"data": data, "revision": kv.revision, "lease": str(kv.lease)}

    async def key_list(self, command):
        listed = self._client.list_keys(key(command))
        kvs = [kv async for kv in listed] if self._async else listed
        return [base64.b64encode(kv.key).decode() for kv in kvs]

    async def fenced_put(self, command):
        options = conditions(command)
        return await settle(self._client.put(command["name"], command["value"], **options))

    async def fenced_delete(self, command):
        return await settle(self._client.delete(command["name"], **conditions(command)))

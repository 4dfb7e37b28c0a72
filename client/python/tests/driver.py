"""Runs the commands of the scenario suite (client/scenario) through the public API.

It reads one JSON command per line, and writes one JSON response or event per line. With
--asyncio, it uses AsyncClient.
"""

import asyncio
import base64
import json
import sys
import threading

from driver_locks import LockCommands, settle

from supercluster import AsyncClient, Client, SuperClusterError

_output = threading.Lock()


def emit(**fields):
    with _output:
        print(json.dumps(fields), flush=True)


def describe(error):
    return {"kind": error.kind, "message": str(error)}


def pick(command, *keys):
    return {key: command[key] for key in keys if key in command}


def summarize(values):
    return {"count": len(values), "sum": sum(v for v in values.values() if type(v) is int)}


def addresses(service):
    return sorted(str(endpoint) for endpoint in service.preferred)


def revealed(secret):
    if secret is None:
        return None
    fields = {name: base64.b64encode(secret.bytes(name)).decode() for name in secret.names()}
    return {"version": secret.version, "fields": fields}


class Driver(LockCommands):
    """Each public method runs one op. Those that open a handle respond from its first callback."""

    RESPONDED = object()

    def __init__(self, client_class):
        super().__init__(emit)
        self._class = client_class
        self._renderers = {}

    async def run(self):
        while line := await asyncio.to_thread(sys.stdin.readline):
            if line.strip():
                await self._execute(json.loads(line))
        if self._client:
            try:
                await settle(self._client.close())
            except SuperClusterError as error:
                emit(event="error", **describe(error))

    async def _execute(self, command):
        try:
            result = await getattr(self, command["op"])(command)
        except SuperClusterError as error:
            emit(id=command["id"], error=describe(error))
        else:
            if result is not self.RESPONDED:
                emit(id=command["id"], result=result)

    async def _observe(self, command, opening, render=lambda value: value):
        name = command["handle"]
        handle = self._handles[name] = await settle(opening)
        self._renderers[name] = render
        responded = threading.Event()

        def changed(value):
            if responded.is_set():
                emit(event="change", handle=name, value=render(value))
            else:
                emit(id=command["id"], result=render(value))
                responded.set()

        handle.on_change(changed, initial=True)
        await asyncio.to_thread(responded.wait)
        return self.RESPONDED

    async def connect(self, command):
        self._client = self._class(
            command["servers"],
            on_error=lambda error: emit(event="error", **describe(error)),
            **pick(command, "tenant", "namespace", "token_file", "ca_file", "cache_file"),
        )

    async def watch(self, command):
        options = pick(command, "default")
        if command.get("type") == "int":
            options["type"] = int
        return await self._observe(command, self._client.watch(command["name"], **options))

    async def prefix(self, command):
        options = {"type": int} if command.get("type") == "int" else {}
        opening = self._client.watch_prefix(command["prefix"], **options)
        return await self._observe(command, opening, summarize if command.get("summary") else dict)

    async def layers(self, command):
        layers = pick(command, "defaults", "shared", "service", "region")
        return await self._observe(command, self._client.watch_layers(**layers))

    async def origin(self, command):
        return self._handles[command["handle"]].origin(*command["path"])

    async def service(self, command):
        return await self._observe(command, self._client.watch_service(command["name"]), addresses)

    async def secret(self, command):
        opening = self._client.watch_secret(command["name"], **pick(command, "optional"))
        return await self._observe(command, opening, revealed)

    async def reveal(self, command):
        options = pick(command, "version", "previous")
        return revealed(await settle(self._client.get_secret(command["name"], **options)))

    async def get(self, command):
        handle = self._handles[command["handle"]]
        status = handle.status()
        return {
            "value": self._renderers[command["handle"]](handle.get()),
            "revision": status.revision,
            "age_ms": int(status.age * 1000),
            "connected": status.connected,
            "exists": status.exists,
            "from_cache": status.from_cache,
            "error": status.error.kind if status.error else None,
        }

    async def flag(self, command):
        flags = await settle(self._client.flags())
        result = flags.details(command["name"], command["fallback"], command.get("context"))
        return {"value": result.value, "variant": result.variant or "", "reason": result.reason}

    async def overrides(self, command):
        return (await settle(self._client.flags())).overrides()

    async def put(self, command):
        text = json.dumps(command["value"], separators=(",", ":"), ensure_ascii=False)
        return await settle(self._client.put(command["name"], text, format="json"))

    async def register(self, command):
        self._handles[command["handle"]] = await settle(
            self._client.register(
                command["service"],
                command["address"],
                command["port"],
                instance=command.get("instance", ""),
                ttl=command.get("ttl_ms", 15000) / 1000,
            )
        )

    async def close(self, command):
        handle = self._handles[command["handle"]]
        if self._class is AsyncClient and hasattr(handle, "aclose"):
            await handle.aclose()
        else:
            handle.close()


if __name__ == "__main__":
    sys.stdin.reconfigure(encoding="utf-8")
    asyncio.run(Driver(AsyncClient if "--asyncio" in sys.argv else Client).run())

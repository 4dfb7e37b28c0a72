"""Checks aetcd (gRPC) and etcd3gw (the JSON gateway). Usage: clients.py TLS_ADDRESS PLAIN_ADDRESS"""

import asyncio
import sys

import aetcd
import etcd3gw


def same(got: object, want: object) -> None:
    if got != want:
        raise AssertionError(f"got {got!r}, want {want!r}")


async def check_aetcd(host: str, port: str) -> None:
    async with aetcd.Client(host, int(port)) as client:
        await client.delete_prefix(b"aetcd/")
        key = b"aetcd/\x00\xff"
        watch = await client.watch_prefix(b"aetcd/", prev_kv=True)
        await client.put(key, b"")
        same((await client.get(key)).value, b"")
        same(await client.replace(key, b"", b"\xfe"), True)
        same(await client.replace(key, b"", b"lost"), False)

        ops = client.transactions
        lease = await client.lease(600)
        for created in (True, False):
            succeeded, _ = await client.transaction(
                [ops.create(b"aetcd/leased") == 0], [ops.put(b"aetcd/leased", b"1", lease=lease)], [ops.get(b"aetcd/leased")]
            )
            same(succeeded, created)
        same(list(await lease.keys()), [b"aetcd/leased"])
        same((await lease.refresh()).TTL, 600)
        same([kv.key for kv in await client.get_prefix(b"aetcd/", sort_order="descend")], [b"aetcd/leased", key])
        await lease.revoke()
        same(await lease.remaining_ttl(), -1)

        events = []
        async for event in watch:
            events.append((event.kind, event.kv.key, event.kv.value))
            if event.kind == aetcd.EventKind.DELETE:
                same(event.prev_kv.value, b"1")
                break
        await watch.cancel()
        same(events, [("PUT", key, b""), ("PUT", key, b"\xfe"), ("PUT", b"aetcd/leased", b"1"), ("DELETE", b"aetcd/leased", b"")])

        async with client.lock(b"aetcd-lock", ttl=600) as lock:
            same(await lock.is_acquired(), True)
            same(await client.lock(b"aetcd-lock").acquire(timeout=0), False)
        same(len([member async for member in client.members()]), 3)
        same((await client.status()).leader is not None, True)


def check_etcd3gw(host: str, port: str) -> None:
    client = etcd3gw.client(host, int(port), protocol="https", ca_cert="ca.pem", cert_cert="client.pem", cert_key="client.key")
    client.session.trust_env = False  # REQUESTS_CA_BUNDLE would replace ca_cert
    client.delete_prefix("gw/")
    same(client.create("gw/a", "1"), True)
    same(client.create("gw/a", "2"), False)
    ((value, metadata),) = client.get("gw/a", metadata=True)
    same(value, b"1")
    events, cancel = client.watch_prefix("gw/", start_revision=int(metadata["mod_revision"]) + 1)
    same(client.replace("gw/a", "1", "3"), True)
    same(next(events)["kv"]["value"], b"3")

    lease = client.lease(600)
    client.put("gw/leased", "4", lease)
    same(lease.refresh(), 600)
    same(lease.keys(), [b"gw/leased"])
    lease.revoke()
    same([next(events).get("type", "PUT") for _ in range(2)], ["PUT", "DELETE"])
    cancel()

    with client.lock("gw-lock", ttl=600) as lock:
        same(lock.is_acquired(), True)
        same(client.lock("gw-lock").acquire(), False)
    same(len(client.members()), 3)


asyncio.run(check_aetcd(*sys.argv[2].split(":")))
check_etcd3gw(*sys.argv[1].split(":"))
print("passed")

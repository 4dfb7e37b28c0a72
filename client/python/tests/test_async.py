import asyncio
import threading

import pytest
from fake import entry, message
from servers import PATIENCE, until

from supercluster import AsyncClient, NotFoundError, UnavailableError
from supercluster._threads import in_thread


def run(coroutine):
    return asyncio.run(asyncio.wait_for(coroutine, PATIENCE))


def test_every_method(server, namespace):
    async def main():
        async with AsyncClient(server.url, namespace=namespace, timeout=PATIENCE) as client:
            with pytest.raises(NotFoundError):
                await client.watch("a")
            revision = await client.put("a", {"n": 1})
            assert (await client.get_entry("a")).revision == revision
            assert await client.get("a") == (await client.watch("a")).get() == {"n": 1}
            assert (await client.watch_prefix("")).get() == {"a": {"n": 1}}
            assert (await client.watch_layers(shared="a")).origin("n") == "shared"
            assert (await client.flags()).get("f", True)
            assert await client.delete("a") > revision
            async with await client.register("web", "127.0.0.1", 80):
                async for service in await client.watch_service("web"):
                    if service.endpoints:
                        break
                assert (await client.lookup("web")).pick().port == 80
        assert server.instances(namespace) == []

    run(main())


def test_iteration_yields_every_value_and_ends_on_close(fake):
    async def main():
        client, seen = AsyncClient(fake.url), []
        async for value in await client.watch("a"):
            seen.append(value)
            if value == 1:
                fake.stream().send(*(message(n, entry("a", n, n)) for n in (2, 3)))
            if value == 3:
                closing = asyncio.create_task(client.close())
        await closing
        return seen

    assert run(main()) == [1, 2, 3]


def test_callbacks_run_in_the_loop_in_order_and_survive_errors(fake):
    async def main():
        errors, seen, done = asyncio.Queue(), [], asyncio.Event()

        async def callback(value):
            for _ in range(10 - value):
                await asyncio.sleep(0)
            seen.append((value, threading.current_thread()))
            if value < 4:
                raise RuntimeError("broken") if value == 2 else asyncio.CancelledError
            done.set()

        async with AsyncClient(fake.url, on_error=errors.put) as client:
            handle = await client.watch("a")
            handle.on_change(lambda _: asyncio.Event().wait())
            handle.on_change(callback)
            fake.stream().send(*(message(n, entry("a", n, n)) for n in (2, 3, 4)))
            await done.wait()
            assert (await errors.get()).kind == "callback"
        assert seen == [(value, threading.current_thread()) for value in (2, 3, 4)]

    run(main())


def test_client_rejects_a_coroutine_function(connect, fake):
    with pytest.raises(TypeError, match="AsyncClient"):
        connect(fake.url).watch("a").on_change(asyncio.sleep)


def test_loop_runs_during_a_call_and_a_canceled_registration_is_undone(fake):
    release = threading.Event()

    def respond(exchange):
        release.wait(PATIENCE)
        exchange.reply({"instance": {"id": "i"}})

    async def main():
        async with AsyncClient(fake.url, timeout=PATIENCE) as client:
            task = asyncio.create_task(client.register("web", "127.0.0.1", 80))
            await asyncio.to_thread(until, lambda: fake.requests)
            task.cancel()
            await asyncio.wait([task])
            release.set()
            await asyncio.to_thread(until, lambda: "/instances/i?" in fake.requests[-1][0])
            assert task.cancelled()

    fake.respond = respond
    run(main())


def test_cancellation_stops_the_retries(connect, fake):
    fake.reject("unavailable", 503)
    client, ended = connect(fake.url, timeout=3600), threading.Event()

    def call():
        with pytest.raises(UnavailableError):
            client.get("a")
        ended.set()

    async def main():
        task = asyncio.create_task(in_thread(call))
        await asyncio.to_thread(until, lambda: fake.requests)
        task.cancel()

    run(main())
    assert ended.wait(PATIENCE)


def test_client_works_in_one_loop_after_another(fake):
    client, seen = AsyncClient(fake.url), []

    async def first():
        (await client.watch("a")).on_change(seen.append)

    async def second():
        await client.watch("a")
        await asyncio.to_thread(until, lambda: seen == [2])
        await client.close()

    run(first())
    handle = run(client.watch("a"))
    fake.stream().send(message(2, entry("a", 2, 2)))
    until(lambda: handle.status().revision == 2)
    run(second())

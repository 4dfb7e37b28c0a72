"""What the scenario suite cannot show: exact times, forks, signals and the event loop."""

import asyncio
import threading
import time

import pytest
from servers import PATIENCE

from supercluster import AsyncClient, ConflictError, InvalidError, LostError, TooLargeError


def test_a_slow_response_does_not_extend_the_lease(connect, fake):
    renewed, silent = [], threading.Event()

    def respond(exchange):
        keep_alive = "keep-alive" in exchange.path
        if keep_alive and silent.is_set():
            return exchange.hang()
        renewed.append(time.monotonic())
        if keep_alive:
            time.sleep(0.15)
            if granted.is_set():
                silent.set()
        return exchange.reply({})

    granted, fake.respond = threading.Event(), respond
    lease = connect(fake.url).grant(1)
    granted.set()
    while (now := time.monotonic()) and not lease.error:
        assert now < renewed[-1] + 0.9
        time.sleep(0.001)
    assert lease.expiry <= renewed[-1] + 1
    with pytest.raises(LostError):
        lease.check()


def test_the_loss_is_reported_while_the_token_function_blocks(connect, fake):
    fake.respond = lambda exchange: exchange.reply({})
    done, lost = threading.Event(), threading.Event()

    def token():
        if threading.current_thread() is not threading.main_thread():
            done.wait()
        return "token"

    connect(fake.url, token=token).grant(1).on_lost(lambda _: lost.set())
    assert lost.wait(PATIENCE)
    done.set()


def test_a_fork_does_not_own_the_lock_and_the_exit_releases_it(client, run_program):
    output = run_program("""
        lock = client.acquire("job", ttl=600)
        if os.fork() == 0:
            print(lock.error.kind, client.try_acquire("job"), flush=True)
            lock.release()
            sys.exit()
        os.wait()
        print(lock.error, client.leader("job").token == lock.token)
    """)
    assert output == ["lost", "None", "None", "True"]
    assert client.leader("job") is None


def test_an_interrupt_leaves_the_queue(run_program):
    output = run_program("""
        import signal
        signal.signal(signal.SIGINT, signal.default_int_handler)
        contenders = lambda: len(list(client.list_keys("job/")))
        def interrupt():
            until(lambda: contenders() == 2)
            os.kill(os.getpid(), signal.SIGINT)
        with client.acquire("job", ttl=600):
            try:
                threading.Thread(target=interrupt).start()
                client.acquire("job", ttl=600)
            except KeyboardInterrupt:
                print(contenders())
    """)
    assert output == ["1"]


def test_more_tasks_than_pool_threads_exclude_each_other(server, namespace):
    tokens = []

    async def work(client):
        async with await client.acquire("job", ttl=600) as lock:
            tokens.append(lock.token)
            await client.put_key("owner", str(lock.token), fence=lock.fence)
            assert tokens[-1] == lock.token

    async def main():
        async with AsyncClient(server.url, namespace=namespace, timeout=PATIENCE) as client:
            await asyncio.gather(*(work(client) for _ in range(40)))

    asyncio.run(main())
    assert tokens == sorted(set(tokens))
    assert len(tokens) == 40


def test_bad_requests_leave_nothing_behind(client):
    for options in ({"ttl": 0}, {"permits": 0}, {"timeout": 0}):
        with pytest.raises(InvalidError):
            client.acquire("job", **options)
    with pytest.raises(TooLargeError):
        client.acquire("job", value=b"x" * 2049)
    with client.campaign("job", "a", ttl=600) as leadership:
        client.put("entry", 1, fence=leadership.fence, create_only=True)
        with pytest.raises(ConflictError):
            client.put("entry", 2, fence=leadership.fence, create_only=True)
    with pytest.raises(ConflictError):
        leadership.proclaim("b")
    assert list(client.list_keys()) == []


def test_a_name_that_cannot_be_encoded_is_invalid(connect, fake):
    client = connect(fake.url)
    for call in (client.acquire, client.leader, lambda name: next(client.observe(name))):
        with pytest.raises(InvalidError, match="valid Unicode"):
            call("\udcff")

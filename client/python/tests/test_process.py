"""Forks and exits, each in a program of its own."""


def test_exit_without_close(run_program, server, namespace, connect, dead, tmp_path):
    run_program(f"""
        client.put("a", 1)
        handle = Client(URL, namespace=NAMESPACE, cache_file={str(tmp_path / "cache")!r}).watch("a")
        handle.on_change(lambda _: threading.Event().wait(), initial=True)
        Client(URL, namespace=NAMESPACE).register("web", "127.0.0.1", 80)
        client.put("a", 2)
        until(lambda: handle.get() == 2)
        import gc; gc.collect()
    """)
    assert server.instances(namespace) == []
    assert connect(dead, namespace=namespace, cache_file=tmp_path / "cache").watch("a").get() == 2


def test_fork(run_program):
    output = run_program("""
        handle, seen, states = Client(URL, namespace=NAMESPACE).watch("a", default=0), [], []
        handle.on_change(seen.append)
        handle.on_connection_change(states.append)
        registration = client.register("web", "127.0.0.1", 80, instance="parent", ttl=600)
        client.put("a", 1)
        until(lambda: seen == [1])
        if os.fork() == 0:
            client.put("a", 2)
            until(lambda: handle.value == 2 and seen == [1, 2])
            client.register("web", "127.0.0.1", 81, instance="child")
            registration.close()
            sys.exit()
        assert os.wait()[1] == 0
        client.put("a", 3)
        until(lambda: seen == [1, 2, 3])
        until(lambda: [e.instance for e in client.lookup("web").endpoints] == ["parent"])
        print(states)
    """)
    assert output == ["[]"]


def test_fork_while_other_threads_hold_locks(run_program, tmp_path):
    output = run_program(f"""
        import itertools, multiprocessing, time

        def slowly(value):
            time.sleep(0.002)
            return value

        def write():
            for number in itertools.count():
                client.put("a", number)
                client.watch(f"other/{{number}}", default=0).on_change(print)()
                if done.is_set():
                    return

        def child():
            before, seen = handle.get(), []
            cached.watch("a").on_change(seen.append)
            until(lambda: seen and handle.get() > before)
            cached.close()

        cached = Client(URL, namespace=NAMESPACE, cache_file={str(tmp_path / "cache")!r})
        client.put("a", -1)
        handle, done = cached.watch("a", decode=slowly), threading.Event()
        handle.on_change(slowly)
        threading.Thread(target=write).start()
        for _ in range(8):
            process = multiprocessing.get_context("fork").Process(target=child)
            process.start()
            process.join(60)
            print(process.exitcode, flush=True)
            process.kill()
        done.set()
    """)
    assert output == ["0"] * 8


def test_errors_are_logged_by_default(run_program):
    output = run_program("""
        import logging.handlers
        log = logging.handlers.BufferingHandler(10)
        logging.getLogger("supercluster").addHandler(log)
        handle = client.watch("a", type=int, default=0)
        client.put("a", "text")
        print(until(lambda: log.buffer)[0].getMessage())
    """)
    assert output[:4] == ["decode:", "cannot", "decode", "a:"]


def test_gevent_child_does_not_continue_the_work_of_its_parent(run_program):
    output = run_program(
        """
        client.acquire("job", ttl=2)
        registration = client.register("web", "127.0.0.1", 80, ttl=1)
        handle, seen = client.watch("a", default=0), []
        handle.on_change(seen.append)
        client.put("a", 1)
        until(lambda: seen == [1])
        if os.fork():
            os._exit(0)
        beats = []
        registration._beat = beats.append
        client.acquire("job", timeout=45)
        client.put("a", 2)
        until(lambda: seen == [1, 2])
        print("done" if len(beats) <= 1 else beats)  # One can be due at the fork.
        """,
        first="from gevent import monkey; monkey.patch_all()",
    )
    assert output == ["done"]

"""Compares reads of a live handle with a native attribute read, and prints one JSON line."""

import json
import sys
import timeit

from supercluster import Client

UNROLL = 100


class Plain:
    def __init__(self, value):
        self.value = value

    def get(self):
        return self.value


def measure(statements, names):
    """Return the best time of each statement in nanoseconds. The rounds are interleaved."""
    setup = "; ".join(f"{name} = names[{name!r}]" for name in names)
    timers = {
        key: timeit.Timer("; ".join([statement] * UNROLL), setup, globals={"names": names})
        for key, statement in statements.items()
    }
    rounds = [{key: timer.timeit(200) for key, timer in timers.items()} for _ in range(50)]
    return {key: round(min(r[key] for r in rounds) / 200 / UNROLL * 1e9, 2) for key in timers}


def main(url):
    with Client(url) as client:
        client.put("bench", {"max": 5})
        handle = client.watch("bench")
        client.put("bench", {"max": 6})
        statements = {
            "handle_ns": "handle.value",
            "native_ns": "plain.value",
            "get_ns": "handle.get()",
            "native_getter_ns": "plain.get()",
            "lookup_ns": "client.lookup('web')",
        }
        results = measure(statements, {"handle": handle, "plain": Plain(1), "client": client})
    notes = (
        f"Python {sys.version.split()[0]}. handle_ns is handle.value, and native_ns an attribute "
        "of a plain object. get_ns is handle.get(), and native_getter_ns a plain getter method."
    )
    print(json.dumps({**results, "notes": notes}))


if __name__ == "__main__":
    main(sys.argv[1])

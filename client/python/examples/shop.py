"""Watches configuration, evaluates a flag, and registers and finds a service.

Start `supercluster dev`, and then run: python examples/shop.py [URL]
"""

import queue
import sys
from dataclasses import dataclass

from supercluster import Client


@dataclass(frozen=True)
class Limits:
    max_items: int
    currency: str = "EUR"


def main(url: str = "http://127.0.0.1:8500") -> None:
    with Client(url) as client:
        client.put("example/limits", "max_items: 5", format="yaml")
        limits = client.watch("example/limits", type=Limits)
        print("limits:", limits.get())

        changes: queue.Queue[Limits] = queue.Queue()
        limits.on_change(changes.put)
        client.put("example/limits", {"max_items": 20})
        print("changed:", changes.get(timeout=30))

        # Until a flag named checkout exists, this prints the fallback.
        print("new checkout:", client.flags().get("checkout", False, {"targetingKey": "user-42"}))

        ready: queue.Queue[str] = queue.Queue()
        shop = client.watch_service("example-shop")
        shop.on_change(lambda now: now.endpoints and ready.put(str(now.pick())), initial=True)
        with client.register("example-shop", "127.0.0.1", 8080):
            print("example-shop is at", ready.get(timeout=30))


if __name__ == "__main__":
    main(*sys.argv[1:])

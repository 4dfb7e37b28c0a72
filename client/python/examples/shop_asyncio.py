"""Follows an entry with asyncio.

Start `supercluster dev`, and then run: python examples/shop_asyncio.py [URL]
"""

import asyncio
import sys

from supercluster import AsyncClient


async def main(url: str = "http://127.0.0.1:8500") -> None:
    async with AsyncClient(url) as client:
        await client.put("example/workers", 1)
        async for workers in await client.watch("example/workers", type=int):
            print("workers:", workers)
            if workers == 3:
                break
            await client.put("example/workers", workers + 1)


if __name__ == "__main__":
    asyncio.run(main(*sys.argv[1:]))

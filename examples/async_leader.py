"""An asyncio service, of which one copy at a time does the work. Run it with PAXTOR_VOTERS."""

import asyncio
import contextlib
import signal

import paxtor


async def work(token: int) -> None:
    while True:
        print("working with token", token, flush=True)
        await asyncio.sleep(1)


async def lead(cluster: paxtor.Cluster) -> None:
    while True:
        try:
            async with cluster.lock("leader") as held:
                worker = asyncio.create_task(work(held.token))
                lost = asyncio.create_task(held.lost())
                try:
                    await asyncio.wait([worker, lost], return_when=asyncio.FIRST_COMPLETED)
                finally:  # The work ends before the block does.
                    worker.cancel()
                    await asyncio.wait([worker])
                if not worker.cancelled():
                    return worker.result()
        except (paxtor.Unreachable, paxtor.OwnershipLost):
            await asyncio.sleep(1)


async def main(cluster: paxtor.Cluster) -> None:
    leading = asyncio.create_task(lead(cluster))
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, leading.cancel)
    with contextlib.suppress(asyncio.CancelledError):
        await leading


with paxtor.join(wait=0) as node:
    asyncio.run(main(node))

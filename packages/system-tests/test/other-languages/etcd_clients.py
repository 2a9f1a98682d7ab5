"""Prints a value that an etcd client has read, a value that it has watched, and whether it got the lock `report`."""
import asyncio
import importlib
import sys

name, address = sys.argv[1:]
host, port = address.split(":")
# One process cannot import all clients, because two of them register the same protobuf messages.
library = importlib.import_module(name)


def etcd3():
    client = library.client(host, int(port))
    events, cancel = client.watch(name)
    client.put(name, "blue")
    print(client.get(name)[0], next(events).value, client.lock("report").acquire())
    cancel()


def etcd3gw():
    client = library.client(host, int(port))
    client.put(name, "blue")
    events, cancel = client.watch(name, start_revision=1)
    print(client.get(name)[0], next(events)["kv"]["value"], client.lock("report").acquire())
    cancel()


async def aetcd():
    key = name.encode()
    async with library.Client(host, int(port)) as client:
        events = await client.watch(key)
        await client.put(key, b"blue")
        async for event in events:
            print((await client.get(key)).value, event.kv.value, await client.lock(b"report").acquire())
            break


{"etcd3": etcd3, "etcd3gw": etcd3gw, "aetcd": lambda: asyncio.run(aetcd())}[name]()

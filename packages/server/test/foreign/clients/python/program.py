"""Carries out the calls of clients.slow.test.ts with the package etcd3: a line of words in, a line with the answer out."""
import sys

import etcd3
import grpc


class Program:
    def __init__(self, ca):
        self.ca = ca

    def connect(self, endpoint, cert, key, user, password):
        """Takes an endpoint, the files of a certificate, a user and a password; "-" stands for none."""
        host, port = endpoint.removeprefix("https://").split(":")
        given = {"cert_cert": cert, "cert_key": key, "user": user, "password": password}
        options = {name: value for name, value in given.items() if value != "-"}
        self.client = etcd3.client(host, int(port), ca_cert=self.ca, **options)

    def put(self, key, value):
        self.client.put(key, value)

    def get(self, key):
        value, _ = self.client.get(key)
        return "nothing" if value is None else value.decode()

    def swap(self, key, expected, value):
        """Changes the value of a key if it is the expected one."""
        steps = self.client.transactions
        done, _ = self.client.transaction(
            compare=[steps.value(key) == expected], success=[steps.put(key, value)], failure=[steps.get(key)]
        )
        return str(done).lower()

    def lease(self, key):
        """Writes a key that ends with its lease, renews the lease, and revokes it."""
        lease = self.client.lease(60)
        self.client.put(key, "leased", lease)
        (renewed,) = lease.refresh()
        before = self.get(key)
        lease.revoke()
        return f"{renewed.TTL} {before} {self.get(key)}"

    def watch(self, key):
        self.events, _ = self.client.watch_prefix(key)

    def event(self):
        event = next(self.events)
        kind = type(event).__name__.removesuffix("Event").upper()
        return f"{kind} {event.key.decode()} {event.value.decode()}"

    def lock(self, name):
        self.held = self.client.lock(name)
        self.held.acquire(timeout=None)

    def unlock(self):
        self.held.release()

    def close(self):
        self.client.close()


program = Program(sys.argv[1])
for line in sys.stdin:
    call, *words = line.split()
    try:
        said = getattr(program, call)(*words) or "done"
    except grpc.RpcError as error:
        said = f"{error.code().name}: {error.details()}"
    except Exception as error:
        said = f"{type(error).__name__}: {error}"
    print(said, flush=True)

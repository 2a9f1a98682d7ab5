"""Writes and reads keys with the client that openapi-python-client has generated."""
import sys
from base64 import b64decode, b64encode

from quorate_client import AuthenticatedClient
from quorate_client.api.cluster import get_status
from quorate_client.api.etcd import etcd_put, etcd_range
from quorate_client.api.keys import get_key, put_key
from quorate_client.models import PutKeyBody, PutRequest, RangeRequest

url, authorization = sys.argv[1:]
client = AuthenticatedClient(url, token=authorization, prefix="")

put_key.sync("app/colour", client=client, body=PutKeyBody(value="blue"))
print(get_key.sync("app/colour", client=client)["app/colour"])

key = b64encode(b"app/colour").decode()
etcd_put.sync(client=client, body=PutRequest(key=key, value=b64encode(b"red").decode()))
print(b64decode(etcd_range.sync(client=client, body=RangeRequest(key=key)).kvs[0].value).decode())

print(len(get_key.sync("app/colour", client=client, history=True).changes))
print(get_status.sync(client=client).name)

refused = put_key.sync_detailed("app/colour", client=client, body=PutKeyBody(value="x" * 201))
print(int(refused.status_code), refused.parsed.strip())
stranger = AuthenticatedClient(url, token="wrong", prefix="")
print(get_key.sync("app/colour", client=stranger).error)

import { Client } from 'quorate/client';
import { SERVICES } from 'quorate/proto';

const endpoint = 'localhost:2379';
const client = new Client({ endpoints: [endpoint] });

console.log((await client.cluster.members()).members.length); // => 1

// A raw request may name the member that serves it.
const { Put, Range } = SERVICES['etcdserverpb.KV'];
const key = Buffer.from('colour');
await client.call(Put, { key, value: Buffer.from('blue') });
const { count } = await client.call(Range, { key }, { endpoint });
console.log(count); // => 1

await client.close();

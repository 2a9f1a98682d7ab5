import { Client, op, when } from 'quorate/client';

const client = new Client({ endpoints: ['localhost:2379'] });

const { revision } = await client.kv.put('colour', 'blue');
const { succeeded } = await client.kv
  .txn()
  .when(when.value('colour', '=', 'blue'))
  .do(op.put('colour', 'green'))
  .commit();
console.log(succeeded); // => true

for await (const { keyValue } of client.watch({ key: 'colour', startRevision: revision + 1 })) {
  console.log(String(keyValue.value)); // => green
  break;
}

const lease = await client.leases.grant(10); // seconds; renewed until you revoke it
await client.kv.put('workers/1', 'here', { lease: lease.id });
await lease.revoke();

console.log((await client.cluster.members()).members.length); // => 1
await client.close();

import { open } from 'quorate';

const store = await open({ dir: './data' });

// Read the current keys, and note the revision of the read.
const { revision } = await store.kv.range({ prefix: 'jobs/' });

// Any process can make these changes, before or after the watch starts.
await store.kv.put('jobs/1', 'new');
await store.kv.put('jobs/1', 'done');
await store.kv.delete('jobs/1');

const changes = store.watch({ prefix: 'jobs/', startRevision: revision + 1 });
for await (const { type, keyValue } of changes) {
  if (type === 'delete') break;
  console.log(`${String(keyValue.key)} is ${String(keyValue.value)}`);
}
// => jobs/1 is new
// => jobs/1 is done
await store.close();

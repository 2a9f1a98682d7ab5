import { op, open } from 'quorate';

const store = await open({ dir: './data' });
const prefixOf = (tag) => `tags/${encodeURIComponent(tag)}/`;

async function set(key, value, tags, ttlMs) {
  const tagging = tags.map((tag) => op.put(prefixOf(tag) + key, key, { ttlMs }));
  await store
    .txn()
    .do(op.put(key, value, { ttlMs }), ...tagging)
    .commit();
}

async function invalidate(tag) {
  for await (const { key, value } of store.kv.scan({ prefix: prefixOf(tag) })) {
    await store.txn().do(op.delete(key), op.delete(value)).commit();
  }
}

await set('pages/boots', 'Boots, 90 €', ['prices', 'shoes'], 60_000);
await set('pages/sizes', 'Sizes 36 to 47', ['shoes'], 60_000);
await invalidate('prices');
console.log((await store.kv.range({ prefix: 'pages/' })).count); // => 1
await store.close();

import { open } from 'quorate';

const store = await open({ dir: './data' });
for (const name of ['ada', 'bob', 'eve']) await store.kv.put(`users/${name}`, 'active');

const { keyValues, count, more } = await store.kv.range({ prefix: 'users/', limit: 2 });
console.log(keyValues.length, count, more); // => 2 3 true

const page = await store.kv.range({
  prefix: 'users/',
  descending: true,
  after: 'users/eve',
  limit: 1,
});
console.log(String(page.keyValues[0].key)); // => users/bob

for await (const { key } of store.kv.scan({ from: 'users/b', to: 'users/f' })) {
  console.log(String(key));
}
// => users/bob
// => users/eve

console.log((await store.kv.deleteRange({ prefix: 'users/' })).deleted); // => 3
await store.close();

import { open } from 'quorate';

const store = await open({ dir: './data' });

await store.lock('greeter', async (lock) => {
  // One process at a time gets here. The store refuses the write if this one has lost the lock.
  await store.kv.put('greeting', 'hello', { fence: lock });
});
console.log(String((await store.kv.get('greeting'))?.value)); // => hello
await store.close();

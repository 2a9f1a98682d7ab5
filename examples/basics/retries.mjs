import { open } from 'quorate';

const store = await open({ dir: './data' });

async function charge(requestId, cents) {
  if (!requestId) throw new Error('a charge needs a request id'); // or each retry would charge again
  return await store.kv.increment('charged', { by: cents, once: requestId });
}

console.log(await charge('request-7', 250)); // => 250
console.log(await charge('request-7', 250)); // => 250
console.log(await charge('request-8', 250)); // => 500
await store.close();

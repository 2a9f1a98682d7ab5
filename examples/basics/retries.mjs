import { open, StoreError } from 'quorate';

const store = await open({ dir: './data' });

async function charge(requestId, cents) {
  if (!requestId) throw new Error('a charge needs a request id'); // or each retry would charge again
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await store.kv.increment('charged', { by: cents, once: requestId });
    } catch (error) {
      const isUnknown = error instanceof StoreError && error.kind === 'outcome-unknown';
      if (!isUnknown || attempt === 3) throw error;
    }
  }
}

console.log(await charge('request-7', 250)); // => 250
console.log(await charge('request-7', 250)); // => 250
console.log(await charge('request-8', 250)); // => 500
await store.close();

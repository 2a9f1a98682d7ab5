import { setTimeout as sleep } from 'node:timers/promises';
import { open } from 'quorate';

const store = await open({ dir: './data' });

async function charge(requestId, cents) {
  for (let attempt = 1; ; attempt += 1) {
    try {
      return await store.kv.increment('charged', { by: cents, once: requestId, deadlineMs: 5_000 });
    } catch (error) {
      const mayRetry = error.kind === 'unavailable' || error.kind === 'outcome-unknown';
      if (!mayRetry || attempt === 5) throw error;
      await sleep(100 * attempt);
    }
  }
}

console.log(await charge('request-7', 250)); // => 250
console.log(await charge('request-7', 250)); // => 250
console.log(await charge('request-8', 250)); // => 500
await store.close();

import { open } from 'quorate';

const store = await open({ dir: './data' });

async function redeem(token) {
  const { previous } = await store.kv.delete(`resets/${token}`, { previous: true });
  return previous[0]?.value.toString();
}

const token = crypto.randomUUID();
await store.kv.put(`resets/${token}`, 'ada', { ttlMs: 15 * 60_000 });

const users = await Promise.all([redeem(token), redeem(token)]);
console.log(users.filter((user) => user !== undefined)); // => [ 'ada' ]
await store.close();

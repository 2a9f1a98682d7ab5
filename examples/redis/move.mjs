import { promisify } from 'node:util';
import { Queue } from 'bullmq';
import { Redis } from 'ioredis';
import { connect } from 'quorate/client';
import { SessionStore } from 'quorate/express-session';

const store = await connect('localhost:2379');
const redis = new Redis('redis://localhost:6379');
// A later copy would run finished jobs again, and undo logouts.
if (await store.kv.get('moved-from-redis')) throw new Error('the move is done already');

for (const name of ['mails']) {
  const old = new Queue(name, { connection: redis });
  if (await old.getWaitingChildrenCount()) throw new Error(`let the flows of ${name} finish first`);

  for (const state of ['active', 'waiting', 'prioritized', 'delayed']) {
    for (const job of await old.getJobs(state, 0, -1, true)) {
      if (state === 'delayed' && job.repeatJobKey) continue; // a scheduler's next run
      // Only this score has the due time of a job that waits for a retry.
      const dueAt = Math.floor(Number(await redis.zscore(old.toKey('delayed'), job.id)) / 4_096);
      const options = {
        id: job.id,
        priority: -job.priority,
        delayMs: Math.max(0, dueAt - Date.now()),
      };
      await store.queue(name).add(job.data, options); // add job.name if your handler needs it
    }
  }
  await old.close();
}

const sessions = new SessionStore(store);
const save = promisify(sessions.set.bind(sessions));
for await (const keys of redis.scanStream({ match: 'sess:*' })) {
  for (const key of keys) {
    const [json, ttlMs] = await Promise.all([redis.get(key), redis.pttl(key)]);
    if (json === null || ttlMs === -2) continue; // the session has just expired
    const session = JSON.parse(json);
    // connect-redis extends only the key, so the stored cookie's expiry may be too early.
    if (session.cookie.expires && ttlMs >= 0) session.cookie.expires = new Date(Date.now() + ttlMs);
    await save(key.slice('sess:'.length), session);
  }
}

await store.kv.put('moved-from-redis', new Date().toISOString());
console.log('moved'); // => moved
await Promise.all([store.close(), redis.quit()]);

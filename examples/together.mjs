/**
 * Several processes share configuration, elect a leader for a job, and count together. Kill any of them: the others go
 * on.
 *
 *     node together.mjs 1        and 2 and 3 in other terminals: each process is a member of the store
 *     STORE=localhost:2379 node together.mjs 1        the same over the network, for as many processes as you like
 */
import { open, StoreError } from 'quorate';
import { connect } from 'quorate/client';

const number = Number(process.argv[2] ?? 1);
const addresses = process.env.CLUSTER ?? 'localhost:21001,localhost:21002,localhost:21003';
const cluster = addresses.split(',');

// The only line that knows where the store is.
const store = process.env.STORE
  ? await connect(process.env.STORE)
  : await open({ dir: `./data-${number}`, cluster, peer: { listen: cluster[number - 1] } });

const stopping = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => stopping.abort());
const { signal } = stopping;
const say = (text) => console.log(`${new Date().toISOString()} process ${number} ${text}`);

/** Repeats a call while the store has no majority, for example because the others have not started yet. */
async function persistently(call) {
  while (!signal.aborted) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      if (error.kind !== 'unavailable' && error.kind !== 'outcome-unknown') throw error;
      await new Promise((resolve) => setTimeout(resolve, 100));
    }
  }
  return undefined;
}

// Configuration: each process sees each change at once.
const settings = store.value('together/settings').json({ initial: { pauseMs: 200 } });
let pauseMs = 200;
async function follow() {
  for await (const now of settings.follow({ signal })) {
    pauseMs = now.pauseMs;
    say(`pauses for ${pauseMs} ms`);
  }
}

// A job that only one process does. When that one dies, another goes on.
async function report(leadership) {
  say('leads');
  while (!leadership.signal.aborted) {
    const visits = await persistently(() => store.kv.get('together/visits'));
    // The store refuses this if another process leads by now.
    await persistently(() =>
      store.kv.put('together/report', `${visits?.value ?? 0} visits`, { fence: leadership }),
    );
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

// Counting with compare-and-set loses nothing, however many processes count at the same time.
async function count() {
  while (!signal.aborted) {
    const found = await persistently(() => store.kv.get('together/visits'));
    const visits = Number(found?.value ?? 0) + 1;
    // With an id, a repeated call reports its success even if the first answer was lost.
    const once = crypto.randomUUID();
    const result = await persistently(() =>
      store.kv.compareAndSet('together/visits', found?.modRevision ?? 0, String(visits), { once }),
    );
    // Another process counted first: read again.
    if (!result?.succeeded) continue;
    say(`counted ${visits}`);
    await new Promise((resolve) => setTimeout(resolve, pauseMs));
  }
}

await Promise.all([
  follow(),
  store.lead('together/leader', report, { signal, as: `process ${number}`, ttlMs: 2_000 }),
  count(),
]);
await store.close();

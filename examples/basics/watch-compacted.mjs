import { open, StoreError } from 'quorate';

const store = await open({ dir: './data' });

/** Yields each change after the revision `seen`, or all current keys if changes were discarded. */
async function* follow(prefix, seen) {
  for (;;) {
    try {
      for await (const change of store.watch({ prefix, startRevision: seen + 1 })) yield { change };
      return;
    } catch (error) {
      if (!(error instanceof StoreError)) throw error;
      if (error.code !== 'compacted' && error.code !== 'cluster-changed') throw error;
      const { keyValues, revision } = await store.kv.range({ prefix });
      seen = revision;
      yield { all: keyValues }; // replace your copy: a key that is missing here was deleted
    }
  }
}

const first = await store.kv.put('jobs/1', 'new');
await store.kv.put('jobs/1', 'running');
await store.kv.compact((await store.kv.put('jobs/1', 'done')).revision);

for await (const { all } of follow('jobs/', first.revision)) {
  console.log(all?.map(({ value }) => String(value))); // => [ 'done' ]
  break;
}
await store.close();

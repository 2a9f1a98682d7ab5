/** Uses each kind of store, and prints what it saw. ENDPOINT is the address of a server. */
import { mkdtempSync } from 'node:fs';
import { open, QUORATE_VERSION } from 'quorate';
import { connect } from 'quorate/client';
import { testStore } from 'quorate/testing';

async function use(store, passTime = () => {}) {
  const name = crypto.randomUUID();
  const seen = [];
  const cache = await store.cache({ prefix: `${name}/cached/` });
  await store.lock(`${name}/lock`, () => store.kv.put(`${name}/cached/a`, 'cached'));
  await cache.current();
  seen.push(String(cache.get('a')));

  const until = (start) => {
    const stop = new AbortController();
    const see = (what) => {
      seen.push(what);
      stop.abort();
    };
    return start(see, { signal: stop.signal });
  };
  const queue = store.queue(`${name}/queue`);
  await queue.add('worked');
  await until((see, options) => queue.work((job) => see(job.value), options));
  const scheduled = until((see, options) => store.schedule(name, '* * * * * *', () => see('scheduled'), options));
  await Promise.all([scheduled, passTime()]);
  await store.close();
  return seen.join(' ');
}

async function main() {
  const fake = testStore();
  const stores = [
    open({ dir: mkdtempSync('data-') }).then(use),
    Promise.resolve(connect(process.env.ENDPOINT)).then(use),
    use(fake, () => fake.clock.advance(2_000)),
  ];
  console.log([QUORATE_VERSION, ...(await Promise.all(stores))].join('\n'));
}

main();

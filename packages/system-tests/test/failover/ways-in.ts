/** Each way in offers the same calls and recipes to the program. */
import assert from 'node:assert/strict';
import type { Store } from '@quorate/api';
import type * as Library from '@quorate/client';
import type { ClientOptions, Lock } from '@quorate/client';
import type { ClusterOptions } from '@quorate/member';
import { waitUntil } from '@quorate/testkit/common/waiting';
import type { Cell } from './table.js';

export interface Plan {
  readonly way: Cell['way'];
  readonly connect?: ClientOptions;
  readonly open?: ClusterOptions & { readonly shared?: boolean };
}

export const DATA = 'app/data/';

export interface Change {
  readonly key: string;
  readonly value: string;
}

interface WayIn {
  readonly store?: Store;
  readonly put: (key: string, value: string) => Promise<unknown>;
  readonly get: (key: string) => Promise<string>;
  /** Starts a watch of all keys, and the recipes. Resolves with a function which checks that the recipes still work. */
  readonly hold: (onChange: (change: Change) => void) => Promise<() => Promise<void>>;
}

const bundle = (name: string): Promise<unknown> =>
  import(new URL(`../../../../server/dist/programs/${name}.js`, import.meta.url).href);
const forever = (): Promise<never> => new Promise(() => {});

function mustLast(what: string, running: Promise<unknown>): void {
  void running.then((result) => assert.fail(`${what} has ended: ${JSON.stringify(result)}`));
}

export async function enter({ way, connect: options, open: openOptions }: Plan): Promise<WayIn> {
  if (options === undefined) {
    const { open } = (await bundle('index')) as { open: (given: unknown) => Promise<Store> };
    return throughStore(await open(openOptions));
  }
  if (way === 'command-line') return await throughCommands(options);
  const library = (await bundle('client')) as typeof Library;
  if (way !== 'client') return throughStore(await library.connect(options));
  return throughStore(new library.ClientStore(new library.Client(options)));
}

function throughStore(store: Store): WayIn {
  const { kv } = store;
  const watch = async (onChange: (change: Change) => void): Promise<void> => {
    const range = { prefix: 'app/', startRevision: 1 };
    for await (const { keyValue } of store.watch(range)) {
      onChange({ key: String(keyValue.key), value: String(keyValue.value) });
    }
  };
  return {
    store,
    put: (key, value) => kv.put(key, value),
    get: async (key) => String((await kv.get(key))?.value),
    hold(onChange) {
      mustLast('the watch', watch(onChange));
      return holdRecipes(store);
    },
  };
}

async function holdRecipes(store: Store): Promise<() => Promise<void>> {
  const cache = await store.cache({ prefix: 'app/cache/' });
  const holds: Lock[] = [await store.lock('app/lock')];
  const leading = store.lead('app/election', (leadership) => {
    holds.push(leadership);
    return forever();
  });
  mustLast('the leadership', leading);
  // The worker holds one job throughout, and waits for a second.
  const queue = store.queue('app/jobs');
  const jobs: { readonly value: unknown; readonly signal: AbortSignal }[] = [];
  const working = queue.work(
    ({ value }, { signal }) => {
      jobs.push({ value, signal });
      return forever();
    },
    { parallel: 2 },
  );
  mustLast('the worker', working);
  await queue.add('before');
  await waitUntil(() => holds.length === 2 && jobs.length === 1, 'the program leads and works');
  return async () => {
    for (const { signal } of [...holds, ...jobs]) signal.throwIfAborted();
    for (const fence of holds) await store.kv.put('app/cache/key', 'new', { fence });
    await waitUntil(() => String([...cache.values()]) === 'new', 'the cache has the new value');
    await queue.add('after');
    await waitUntil(() => jobs.length > 1, 'the worker takes a new job');
    assert.equal(jobs.map(({ value }) => value).join(), 'before,after');
  };
}

/**
 * Each command has its own client but runs in this process, because a new process would start too late to meet the
 * failure.
 */
async function throughCommands({ endpoints, tls, auth }: ClientOptions): Promise<WayIn> {
  const { quorate } = await import('@quorate/testkit/servers/command-line');
  const env = {
    QUORATE_ENDPOINTS: endpoints.join(),
    ...(tls && { QUORATE_CACERT: `${tls.caFile}`, QUORATE_CERT: `${tls.certFile}`, QUORATE_KEY: `${tls.keyFile}` }),
    ...(auth && { QUORATE_USER: auth.user, QUORATE_PASSWORD: auth.password }),
  };
  const run = async (...words: readonly string[]): Promise<string> => {
    const { code, out, err } = await quorate(words, env);
    assert.equal(code, 0, `quorate ${words.join(' ')}: ${err}`);
    return out.trim();
  };
  const keepRunning = (line: string, out: (text: string) => void): void =>
    mustLast(line, quorate(line.split(' '), env, { out }));
  return {
    put: (key, value) => run('put', key, value),
    get: (key) => run('get', key),
    async hold(onChange) {
      keepRunning('watch --prefix app/ --revision 1 --json', (line) => onChange(JSON.parse(line) as Change));
      const heldKeys: string[] = [];
      for (const line of ['lock app/lock', 'elect app/election']) keepRunning(line, (key) => heldKeys.push(key.trim()));
      await waitUntil(() => heldKeys.length === 2, 'the commands hold the lock and lead');
      return async () => {
        // `ls` stands for the commands that connect(), and `history` for those that use the HTTP API.
        await Promise.all([...heldKeys.map((key) => run('get', key)), run('ls', DATA), run('history', `${DATA}last`)]);
      };
    },
  };
}

/** The rows' calls on Quorate, with the bundles of a built checkout, which are what users install. */
import path from 'node:path';
import { pathToFileURL } from 'node:url';
import type { Store } from '@quorate/api';
import { type Jobs, type Messaging, PAYLOAD, TTL_MS, WINDOW_MS } from './rows.js';

export function programOf(checkout: string, name: string): string {
  return path.resolve(checkout, 'packages', 'server', 'dist', 'programs', `${name}.js`);
}

export async function embedded(checkout: string, dir: string): Promise<Jobs> {
  const library = (await import(pathToFileURL(programOf(checkout, 'index')).href)) as {
    open(options: { dir: string }): Promise<Store>;
  };
  return jobsOn(await library.open({ dir }));
}

export function clientOf(
  checkout: string,
): Promise<{ connect(endpoints: string | readonly string[]): Promise<Store> }> {
  return import(pathToFileURL(programOf(checkout, 'client')).href);
}

export async function connected(checkout: string, endpoints: string): Promise<Jobs> {
  const library = await clientOf(checkout);
  return jobsOn(await library.connect(endpoints), () => library.connect(endpoints));
}

export function channelOn(store: Store, name: string, another?: () => Promise<Store>): Messaging {
  const channel = store.channel(name).text();
  const opened: { close(): Promise<void> }[] = [];
  return {
    publish: (text) => channel.publish(text),
    async subscribe(listener) {
      const own = await another?.();
      const subscription = await (own ?? store).channel(name).text().subscribe(listener);
      opened.push(own ?? subscription);
    },
    close: () => Promise.all(opened.map((one) => one.close())),
  };
}

function jobsOn(store: Store, another?: () => Promise<Store>): Jobs {
  return {
    read: (key) => store.kv.get(key),
    put: (key) => store.kv.put(key, JSON.stringify(PAYLOAD)),
    write: (key) => store.kv.put(key, JSON.stringify(PAYLOAD), { ttlMs: TTL_MS }),
    lockAndRelease: (name) => store.lock(name, () => {}),
    limit: (name, count) => store.rateLimit(name, { count, perMs: WINDOW_MS }),
    fixedWindow: (name, count) =>
      store.rateLimit(name, { count, resetAt: (Math.floor(Date.now() / WINDOW_MS) + 1) * WINDOW_MS }),
    channel: (name) => channelOn(store, name, another),
    queue(name) {
      const queue = store.queue(name);
      return Promise.resolve({
        add: () => queue.add(PAYLOAD),
        addTree: async (length) =>
          await queue.add(PAYLOAD, { parts: await Promise.all(Array.from({ length }, () => queue.prepare(PAYLOAD))) }),
        repeat: (id, pattern, timeZone) => queue.repeat(id, { pattern, timeZone, value: PAYLOAD }),
        async work(parallel, handle) {
          const [own, done] = [await another?.(), new AbortController()];
          const working = (own ?? store).queue(name).work(handle, { parallel, signal: done.signal });
          return async () => {
            done.abort();
            await working;
            await own?.close();
          };
        },
        close: () => Promise.resolve(),
      });
    },
  };
}

/** Loads the services in examples/, and gives them something to run on. */
import { readFileSync } from 'node:fs';
import type { TestContext } from 'node:test';
import type { Store } from '@quorate/api';
import { connect } from '@quorate/client';
import { startCluster } from '../common/support.js';

export const SEED = Number(process.env['TEST_SEED'] ?? 1);
export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;

/** Imports an example without the demonstration at its end. `edit` changes its text first. */
export async function imported<Exports>(file: string, edit = (text: string) => text): Promise<Exports> {
  const text = readFileSync(new URL(`../../../../../examples/${file}`, import.meta.url), 'utf8');
  const definitions = text
    .slice(0, text.indexOf('const store = await open('))
    .replace(/, open\b(.*) from 'quorate'/, `$1 from '${import.meta.resolve('@quorate/client')}'`);
  return await import(`data:text/javascript,${encodeURIComponent(`${edit(definitions)}//# sourceURL=${file}`)}`);
}

export function sleep(store: Store, ms: number): Promise<void> {
  return new Promise((resolve) => void store.clock.after(ms, resolve));
}

export function hang(signal: AbortSignal): Promise<never> {
  signal.throwIfAborted();
  return new Promise((_, reject) => signal.addEventListener('abort', () => reject(signal.reason)));
}

export function upTo(length: number): number[] {
  return Array.from({ length }, (_, at) => at);
}

/** Starts three real members, with one client for the test and two for workers. */
export async function threeMembers(t: TestContext) {
  const cluster = await startCluster({ size: 3 });
  const stores: Store[] = [];
  t.after(async () => {
    await Promise.allSettled(stores.map((one) => one.close()));
    await cluster.stop();
  });
  for (const _ of upTo(3)) stores.push(await connect({ endpoints: cluster.addresses(), callTimeoutMs: MINUTE_MS }));
  const [store, ...workers] = stores as [Store, Store, Store];
  return { store, workers, leader: await cluster.leader() };
}

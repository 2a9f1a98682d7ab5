import { type AnyStore, open } from 'quorate';

declare global {
  var appStore: Promise<AnyStore> | undefined;
  var appWorkers: AbortController | undefined;
}

export function getStore(): Promise<AnyStore> {
  return (globalThis.appStore ??= openStore().catch((error) => {
    globalThis.appStore = undefined; // the next call tries again
    throw error;
  }));
}

async function openStore() {
  const dir = process.env.DATA_DIR;
  if (!dir) throw new Error('DATA_DIR is not set');

  const store = await open({ dir });
  void store.stopped.then(forgetStore);
  return store;
}

function forgetStore(error?: Error) {
  globalThis.appStore = undefined;
  if (error) console.error(error);
  else globalThis.appWorkers?.abort(); // after close()
}

export function startWorkers(start: (store: AnyStore, signal: AbortSignal) => Promise<void>[]) {
  globalThis.appWorkers?.abort(); // stops the previous load's code
  const { signal } = (globalThis.appWorkers = new AbortController());

  async function run() {
    if (signal.aborted) return;
    try {
      await Promise.all(start(await getStore(), signal).map((task) => task.catch(console.error)));
    } catch (error) {
      console.error(error);
    }
    if (!signal.aborted) setTimeout(run, 1000);
  }
  void run();
}

export async function closeStore() {
  globalThis.appWorkers?.abort();
  const store = await globalThis.appStore?.catch(() => undefined);
  await store?.close();
}

/**
 * Sample data: a small shop below `shop/`, with something to see on every page. The shop's processes are real workers,
 * schedulers and holders of locks, so retrying a job or triggering a schedule works too.
 */
import { linkSignals, onAbort, op, type Store, StoreError, when } from '@quorate/api';
import { pause } from '@quorate/store/common';
import { untilAborted } from '@quorate/store/internal';
import { CHANGES, FIRST_VALUES } from './sample-keys.js';

const ROOT = 'shop/';
const HOUR_MS = 3_600_000;
/** Time to live of the shop's leases. It is long, so that an idle shop writes little. */
const ttlMs = 60_000;
const POLL_MS = 10;
/** Longest time in milliseconds that writing the sample may take. */
const SETUP_TIMEOUT_MS = 60_000;

interface Shop {
  readonly webs: readonly [Store, Store, Store];
  readonly workers: readonly [Store, Store];
  /** Aborted when the shop's processes must end. */
  readonly signal: AbortSignal;
  /** Lets a process go on in the background. */
  readonly run: (process: Promise<unknown>) => void;
  readonly until: (condition: () => Promise<boolean>) => Promise<void>;
}

/**
 * Resolves when the data is written. The shop's processes run until the signal is aborted; the caller then closes the
 * stores. Rejects with `conflict`, and writes nothing, if a key begins with `shop/`.
 */
export async function startSample(
  storeOf: (processName: string) => Store | Promise<Store>,
  signal: AbortSignal,
): Promise<void> {
  const webs = await Promise.all([storeOf('web-1/4120'), storeOf('web-2/3877'), storeOf('web-3/5209')]);
  const workers = await Promise.all([storeOf('worker-1/812'), storeOf('worker-2/790')]);

  const { clock } = webs[0];
  const running = linkSignals(signal);
  const endMs = clock.nowMs() + SETUP_TIMEOUT_MS;
  const shop: Shop = {
    webs,
    workers,
    signal: running.signal,
    // A user of the page may revoke any lease and delete any key, so a process may fail at any time.
    run: (process) => void process.catch(() => {}),
    async until(condition) {
      while (!(await condition())) {
        running.signal.throwIfAborted();
        if (clock.nowMs() > endMs) {
          throw new StoreError('timeout', 'unknown', 'timed out while creating the sample data');
        }
        await pause(clock, POLL_MS, running.signal);
      }
    },
  };

  try {
    await writeKeys(webs[0]);
    await Promise.all([startQueues(shop), startSchedules(shop), startLocks(shop), startServices(shop)]);
  } catch (error) {
    running.abort(error);
    running.end();
    throw error;
  }
}

function encodeSample(value: unknown): string | Uint8Array {
  return typeof value === 'string' || value instanceof Uint8Array ? value : JSON.stringify(value, undefined, 2);
}

async function writeKeys(store: Store): Promise<void> {
  const puts = Object.entries(FIRST_VALUES).map(([key, value]) => op.put(ROOT + key, encodeSample(value)));
  const prefixes = [ROOT, `quorate/schedules/${ROOT}`];
  const { succeeded } = await store
    .txn()
    .when(...prefixes.map((prefix) => when.modRevision({ prefix }, '=', 0)))
    .do(...puts)
    .commit();
  if (!succeeded) {
    throw new StoreError('conflict', 'rejected', `cannot add sample data: the prefix ${ROOT} is already in use`);
  }

  for (const [key, value] of CHANGES) {
    if (value === undefined) await store.kv.deleteRange({ prefix: ROOT + key });
    else await store.kv.put(ROOT + key, encodeSample(value));
  }
}

async function startQueues({ webs: [web], workers, signal, run, until }: Shop): Promise<void> {
  const emails = web.queue(`${ROOT}emails`);
  const errors = new Map([
    ['receipt-10482', 'SMTP 421: too many connections, try again later'],
    ['receipt-10477', 'SMTP 552: the mailbox is full'],
    ['shipped-10469', "Cannot read properties of undefined (reading 'trackingUrl')"],
  ]);
  for (const id of errors.keys()) {
    const [template, order] = id.split('-');
    await emails.add({ template, order: Number(order), to: `customer-${order}@example.com` }, { id });
  }
  for (const [index, order] of [10_431, 10_440, 10_446, 10_458, 10_463].entries()) {
    const value = { template: 'review', order, to: `customer-${order}@example.com` };
    await emails.add(value, { id: `review-${order}`, delayMs: (2 + 5 * index) * HOUR_MS });
  }

  // Each error lasts for all attempts, and is gone when a user retries the job.
  const attempts = 3;
  const send = ({ id, attempt }: { readonly id: string; readonly attempt: number }): void => {
    const error = errors.get(id);
    if (attempt === attempts) errors.delete(id);
    if (error !== undefined) throw new Error(error);
  };
  for (const worker of workers) {
    const queue = worker.queue(`${ROOT}emails`, { attempts, retryAfterMs: 0 });
    run(queue.work(send, { parallel: 4, ttlMs, signal, onFailure: () => {} }));
  }

  const images = web.queue(`${ROOT}thumbnails`);
  for (let photo = 1; photo <= 14; photo += 1) {
    const value = { source: `uploads/autumn-${photo}.jpg`, widths: [320, 640, 1280] };
    await images.add(value, { id: `autumn-${photo}`, priority: photo === 9 ? 10 : 0 });
  }
  run(workers[1].queue(`${ROOT}thumbnails`).work((_, job) => untilAborted(job.signal), { parallel: 2, ttlMs, signal }));

  for (const month of ['07', '08', '09']) {
    await web.queue(`${ROOT}exports`).add({ report: 'vat', month }, { id: `vat-${month}` });
  }

  const webhooks = web.queue(`${ROOT}webhooks`);
  const announce = (...orders: readonly number[]): Promise<unknown> =>
    webhooks.addMany(
      orders.map((order) => ({
        value: { event: 'order.paid', order },
        group: order % 2 === 0 ? 'warehouse' : 'accounting',
      })),
    );
  const limited = workers[0].queue(`${ROOT}webhooks`, {
    rateLimit: { count: 10, perMs: 1_000 },
    keepDoneMs: 24 * HOUR_MS,
  });
  run(limited.work(() => ({ status: 200 }), { ttlMs, signal }));

  await announce(10_478, 10_479);
  await until(async () => (await webhooks.counts()).done === 2);
  await webhooks.pause();
  await announce(10_480, 10_481, 10_482, 10_483);

  await until(async () => {
    const [mail, image, hook] = await Promise.all([emails.counts(), images.counts(), webhooks.counts()]);
    return mail.failed === 3 && mail.workers === 2 && image.running === 2 && hook.workers === 1;
  });
}

const SCHEDULES = [
  { name: 'exchange-rates', pattern: '*/15 * * * *', timeZone: 'UTC', runs: 10, failing: [4, 5] },
  { name: 'invoices', pattern: '30 6 * * 1-5', timeZone: 'Europe/Berlin', runs: 6, failing: [] },
  { name: 'newsletter', pattern: '0 9 1 * *', timeZone: 'America/New_York', runs: 2, failing: [] },
  { name: 'stock-count', pattern: '0 3 * * *', timeZone: 'Europe/Berlin', runs: 4, failing: [4] },
];

async function startSchedules({ workers, signal, run, until }: Shop): Promise<void> {
  const [first] = workers;
  const started = SCHEDULES.map(async ({ name, pattern, timeZone, runs, failing }) => {
    let count = 0;
    const work = async (): Promise<void> => {
      count += 1;
      await pause(first.clock, 5 + ((7 * count) % 20), signal);
      if (failing.includes(count)) throw new Error(`GET https://api.example.com/${name}: 503 Service Unavailable`);
    };
    for (const worker of workers) {
      run(worker.schedule(ROOT + name, pattern, work, { timeZone, signal, onError: () => {} }));
    }

    const schedule = first.scheduled(ROOT + name);
    await until(async () => (await schedule.status())?.processes.length === workers.length);
    for (let done = 1; done <= runs; done += 1) {
      await schedule.trigger();
      await until(async () => ((await schedule.status())?.runs.length ?? 0) >= done);
    }
  });

  await Promise.all(started);
  await first.scheduled(`${ROOT}newsletter`).pause();
}

async function startLocks({ webs, workers, signal, run, until }: Shop): Promise<void> {
  const options = { ttlMs, signal };
  const hold = (held: { readonly signal: AbortSignal }): Promise<void> => untilAborted(signal, held.signal);

  const queueUp = async (
    name: string,
    stores: readonly Store[],
    join: (store: Store, name: string) => Promise<void>,
  ) => {
    for (const [ahead, store] of stores.entries()) {
      run(join(store, ROOT + name));
      await until(async () => (await store.kv.range({ prefix: `${ROOT}${name}/`, countOnly: true })).count > ahead);
    }
  };

  await Promise.all([
    queueUp('locks/migration', webs, (store, name) => store.lock(name, options, hold)),
    queueUp('locks/payment-api', [...workers, ...webs], (store, name) =>
      store.semaphore(name, { count: 3, ...options }, hold),
    ),
    queueUp('leader', workers, (store, name) => store.lead(name, hold, options)),
  ]);
}

async function startServices({ webs, signal }: Shop): Promise<void> {
  for (const [index, store] of webs.entries()) {
    const lease = await store.leases.grant({ ttlMs });
    onAbort(signal, () => lease.stopKeepAlive());
    const service = { address: `10.0.1.${11 + index}:8080`, version: '2.14.0' };
    await store.kv.put(`${ROOT}services/web/web-${index + 1}`, encodeSample(service), { lease: lease.id });
  }
  for (const [index, id] of ['k3x9w1', 'm7q2z8', 'p5t4n6', 'v8r1s3'].entries()) {
    const session = { customer: 2040 + 37 * index, cart: ['TEA-014', 'MUG-002'].slice(index % 3) };
    await webs[0].kv.put(`${ROOT}sessions/${id}`, encodeSample(session), { ttlMs: ((index + 1) * HOUR_MS) / 2 });
  }
}

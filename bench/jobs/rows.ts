/**
 * The rows of the table: what Node.js programs use Redis for. Each row measures calls per second on any system, or a
 * time.
 */
import { EventEmitter, once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { median } from '../etcd/statistics.js';

export interface JobQueue {
  add(): Promise<unknown>;
  /** Adds a job that waits for `count` parts in the same queue. */
  addTree(count: number): Promise<unknown>;
  repeat(id: string, pattern: string, timeZone: string): Promise<unknown>;
  /** Starts a worker with its own connection. Returns the function that stops it, once its results are recorded. */
  work(parallel: number, handle: () => void): Promise<() => Promise<void>>;
  close(): Promise<void>;
}

export interface Messaging {
  publish(text: string): Promise<unknown>;
  /** Starts a subscriber with its own connection. */
  subscribe(listener: (text: string) => void): Promise<void>;
  close(): Promise<unknown>;
}

/** The calls of one system, through the libraries that its users would choose. */
export interface Jobs {
  read(key: string): Promise<unknown>;
  put(key: string): Promise<unknown>;
  /** Like put(), with a time to live. */
  write(key: string): Promise<unknown>;
  lockAndRelease(name: string): Promise<unknown>;
  /** Resolves whether the call is allowed or refused. */
  limit(name: string, count: number): Promise<unknown>;
  /** Like limit(), in a window that ends at a fixed time. */
  fixedWindow(name: string, count: number): Promise<unknown>;
  queue(name: string): Promise<JobQueue>;
  channel(name: string): Messaging;
}

/** The value of a write or a job: about 240 bytes as JSON. */
export const PAYLOAD = { to: 'reader@example.com', text: 'x'.repeat(200) } as const;
export const MESSAGE: string = 'x'.repeat(240);
export const SUBSCRIBERS = 3;
export const TTL_MS = 600_000;
export const WINDOW_MS = 60_000;
/** Pause after a job in milliseconds, in which its worker records the result. */
const IDLE_MS = 5;
const TREE_PARTS = 1_000;
const ZONES = ['Europe/Berlin', 'America/New_York', 'Asia/Tokyo'];
let repeatCount = 0;

/** Measures for about `ms`. `name` is new in each run, and begins the names of all keys. */
type Measure = (jobs: Jobs, name: string, ms: number) => Promise<number>;

/** Runs `call` in `callers` loops. Its argument numbers the loop, and then the call. */
async function rate(
  callers: number,
  ms: number,
  call: (caller: number, n: number) => Promise<unknown>,
): Promise<number> {
  const start = performance.now();
  let calls = 0;
  const loop = async (_: unknown, caller: number): Promise<void> => {
    while (performance.now() - start < ms) await call(caller, calls++);
  };
  await Promise.all(Array.from({ length: callers }, loop));
  return (calls * 1000) / (performance.now() - start);
}

async function withQueue(jobs: Jobs, name: string, use: (queue: JobQueue) => Promise<number>): Promise<number> {
  const queue = await jobs.queue(name);
  try {
    return await use(queue);
  } finally {
    await queue.close();
  }
}

async function startWorkers(
  queue: JobQueue,
  workers: number,
  parallel: number,
  handle: () => void,
): Promise<() => Promise<unknown>> {
  const stops = await Promise.all(Array.from({ length: workers }, () => queue.work(parallel, handle)));
  return () => Promise.all(stops.map((stop) => stop()));
}

/** Returns the median microseconds from add() to the handler, for jobs that find all workers idle. */
function reaching(workers: number): Measure {
  return (jobs, name, ms) =>
    withQueue(jobs, name, async (queue) => {
      const handlers = new EventEmitter();
      const stop = await startWorkers(queue, workers, 1, () => handlers.emit('start', performance.now()));
      const times: number[] = [];
      for (const end = performance.now() + ms; performance.now() < end; await sleep(IDLE_MS)) {
        const start = performance.now();
        const [[startedMs]] = await Promise.all([once(handlers, 'start'), queue.add()]);
        times.push(1000 * (startedMs - start));
      }
      await stop();
      return median(times);
    });
}

/** The backlog grows with the duration, by `perMs` jobs. */
function working(parallel: number, perMs: number, workers = 1): Measure {
  return (jobs, name, ms) =>
    withQueue(jobs, name, async (queue) => {
      const count = Math.ceil((ms * perMs) / 100) * 100;
      for (let added = 0; added < count; added += 100) {
        await Promise.all(Array.from({ length: 100 }, () => queue.add()));
      }

      const start = performance.now();
      const handlers = new EventEmitter();
      let left = count;
      const started = startWorkers(queue, workers, parallel, () => --left === 0 && handlers.emit('last'));
      const [stop] = await Promise.all([started, once(handlers, 'last')]);
      await stop();
      return (count * 1000) / (performance.now() - start);
    });
}

/** Returns the jobs per second in trees, from add() until the root has started. */
const workingTrees: Measure = (jobs, name, ms) =>
  withQueue(jobs, name, async (queue) => {
    const handlers = new EventEmitter();
    let started = 0;
    const stop = await startWorkers(queue, 1, 16, () => ++started % (TREE_PARTS + 1) === 0 && handlers.emit('root'));
    const trees = await rate(1, ms, () => Promise.all([once(handlers, 'root'), queue.addTree(TREE_PARTS)]));
    await stop();
    return trees * (TREE_PARTS + 1);
  });

/** Each repeat has another minute of the week, so that no result of the cron library can be reused. */
const storingRepeats: Measure = (jobs, name, ms) =>
  withQueue(jobs, name, (queue) =>
    rate(64, ms, () => {
      const n = repeatCount++;
      const pattern = `${n % 60} ${Math.floor(n / 60) % 24} * * ${Math.floor(n / 1_440) % 7}`;
      return queue.repeat(`customer-${n}`, pattern, ZONES[Math.floor(n / 10_080) % ZONES.length] as string);
    }),
  );

/** Gives `use` a function that publishes, and one that waits until every subscriber has all messages so far. */
function withSubscribers(
  use: (publish: () => Promise<unknown>, delivered: () => Promise<unknown>, ms: number) => Promise<number>,
): Measure {
  return async (jobs, name, ms) => {
    const [channel, listeners] = [jobs.channel(name), new EventEmitter()];
    let due = 0;
    const publish = (): Promise<unknown> => {
      due += SUBSCRIBERS;
      return channel.publish(MESSAGE);
    };
    const listener = (): unknown => --due === 0 && listeners.emit('last');

    try {
      for (let n = 0; n < SUBSCRIBERS; n++) await channel.subscribe(listener);
      return await use(publish, async () => due > 0 && (await once(listeners, 'last')), ms);
    } finally {
      await channel.close();
    }
  };
}

function publishing(callers: number): Measure {
  return withSubscribers(async (publish, delivered, ms) => {
    const start = performance.now();
    const published = (await rate(callers, ms, publish)) * (performance.now() - start);
    await delivered();
    return published / (performance.now() - start);
  });
}

/** Returns the median microseconds until a lone message has reached every subscriber. */
const delivering: Measure = withSubscribers(async (publish, delivered, ms) => {
  const times: number[] = [];
  for (const end = performance.now() + ms; performance.now() < end; await sleep(IDLE_MS)) {
    const start = performance.now();
    await Promise.all([publish(), delivered().then(() => times.push(1000 * (performance.now() - start)))]);
  }
  return median(times);
});

export const ROWS: Readonly<Record<string, Measure>> = {
  'read, 64 at once': async (jobs, name, ms) => {
    await jobs.write(name);
    return await rate(64, ms, () => jobs.read(name));
  },
  'write, 64 at once': (jobs, name, ms) => rate(64, ms, (_, n) => jobs.put(`${name}/${n}`)),
  'write with a time to live, 64 at once': (jobs, name, ms) => rate(64, ms, (_, n) => jobs.write(`${name}/${n}`)),
  'lock and release, alone': (jobs, name, ms) => rate(1, ms, () => jobs.lockAndRelease(name)),
  'lock and release, 64 names': (jobs, name, ms) => rate(64, ms, (caller) => jobs.lockAndRelease(`${name}-${caller}`)),
  'one lock, 64 waiters': (jobs, name, ms) => rate(64, ms, () => jobs.lockAndRelease(name)),
  'rate limit, 1,000 names': (jobs, name, ms) => rate(64, ms, (_, n) => jobs.limit(`${name}-${n % 1000}`, 100)),
  'rate limit, one busy name': (jobs, name, ms) => rate(64, ms, () => jobs.limit(name, 1000)),
  'rate limit with `resetAt`, 1,000 names': (jobs, name, ms) =>
    rate(64, ms, (_, n) => jobs.fixedWindow(`${name}-${n % 1000}`, 100)),
  'rate limit with `resetAt`, one busy name': (jobs, name, ms) => rate(64, ms, () => jobs.fixedWindow(name, 1000)),
  'add jobs, 64 at once': (jobs, name, ms) => withQueue(jobs, name, (queue) => rate(64, ms, () => queue.add())),
  'work jobs, one at a time': working(1, 1),
  'work jobs, 64 at once': working(64, 5),
  'work jobs, 16 workers of 4': working(4, 5, 16),
  'add and work a job with 1,000 parts': workingTrees,
  'store repeats, 64 at once': storingRepeats,
  'publish to 3 subscribers, 64 at once': publishing(64),
  'publish to 3 subscribers, 1,024 at once': publishing(1024),
};

export const TIME_ROWS: Readonly<Record<string, Measure>> = {
  'from add() to the handler, 1 idle worker': reaching(1),
  'from add() to the handler, 16 idle workers': reaching(16),
  'from publish() to the last of 3 subscribers': delivering,
};

const WARM_UPS_MAX = 8;
/** A run that beats the best before it by a smaller factor shows that the rate has stopped rising. */
const STEADY = 1.05;

/**
 * Runs a row until its rate is steady, and returns the rate of one more run. A run that ended the warm-up would be
 * biased towards slow.
 */
export async function steadyRate(run: (turn: number) => Promise<number>): Promise<number> {
  let [best, turn] = [0, 0];
  while (turn < WARM_UPS_MAX) {
    const found = await run(turn++);
    if (found < STEADY * best) break;
    best = found;
  }
  return await run(turn);
}

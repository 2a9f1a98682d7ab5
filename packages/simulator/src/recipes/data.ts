/** Workloads for the recipes that change and read data: counter, update, idempotent write, rate limit and cache. */
import { op, type Store, StoreError } from '@quorate/api';
import { require } from '../checks/violation.js';
import { entriesOf } from './check-helpers.js';
import type { ProgramEnvironment, RecipeWorkload } from './client-processes.js';

/** Number of seats that each show sells. */
const SEATS = 3;
/** Number of buyers of each show. */
const BUYERS = 5;

/**
 * Sells seats with bounded increments. Each seat must have its order, and a refusal must mean that the show is sold
 * out.
 */
function seatSale(): { buy(store: Store): Promise<void>; verify: NonNullable<RecipeWorkload['verify']> } {
  const outcomes = new Map<string, 'sold' | 'refused'>();
  let buyers = 0;

  return {
    async buy(store) {
      const show = Math.floor(buyers / BUYERS);
      const order = `orders/${show}/${buyers++}`;
      const selling = store.txn().do(op.put(order, ''), op.increment(`seats/${show}/`, 1, { max: SEATS }));
      try {
        await selling.commit();
        outcomes.set(order, 'sold');
      } catch (error) {
        if (!(error instanceof StoreError) || error.code !== 'out-of-bounds') throw error;
        require(error.key === `seats/${show}/`, 'counter', () =>
          `${order} failed with an out-of-bounds error for an unexpected key: ${error.key}`);
        outcomes.set(order, 'refused');
      }
    },

    verify(state) {
      for (let show = 0; show * BUYERS < buyers; show++) {
        const orders = entriesOf(state, `orders/${show}/`).map(({ name }) => `orders/${show}/${name}`);
        const seats = Number(entriesOf(state, `seats/${show}/`)[0]?.text ?? 0);
        const evidence = (): string => `show ${show} has sold ${seats} of ${SEATS} seats (orders: ${orders.join()})`;
        require(seats === orders.length && seats <= SEATS, 'counter', evidence);

        for (const [order, outcome] of outcomes) {
          if (!order.startsWith(`orders/${show}/`)) continue;
          const isRight = outcome === 'sold' ? orders.includes(order) : !orders.includes(order) && seats === SEATS;
          require(isRight, 'counter', () => `${order} was ${outcome}, but ${evidence()}`);
        }
      }
    },
  };
}

/**
 * Checks that each acknowledged increment is applied exactly once, that each unacknowledged increment is applied at
 * most once, and that no increment passes its bound.
 */
export function counter(env: ProgramEnvironment): RecipeWorkload {
  let [acknowledged, unacknowledged] = [0, 0];
  const seats = seatSale();

  return {
    processes: 4,
    program: async (store) => {
      await env.sleep(store, env.random() * 500);
      const by = 1 + Math.floor(env.random() * 5);
      unacknowledged += by;
      await store.kv.increment('n', { by });
      unacknowledged -= by;
      acknowledged += by;
      await seats.buy(store);
    },

    verify: (state) => {
      seats.verify(state);
      const total = Number(entriesOf(state, 'n')[0]?.text ?? 0);
      const isRight = total >= acknowledged && total <= acknowledged + unacknowledged;
      require(isRight, 'counter', () =>
        `the counter is ${total}, expected between ${acknowledged} and ${acknowledged + unacknowledged}`);
    },
  };
}

/**
 * Checks that each acknowledged update is applied exactly once, and that each unacknowledged update is applied at most
 * once.
 */
export function update(env: ProgramEnvironment): RecipeWorkload {
  const acknowledged: number[] = [];
  let last = 0;

  return {
    processes: 4,
    program: async (store) => {
      await env.sleep(store, env.random() * 1_000);
      last += 1;
      const own = last;
      const list = store.value('list').json<readonly number[]>({ initial: [] });
      await list.update((old) => [...old, own]);
      acknowledged.push(own);
    },

    verify: (state) => {
      const list = JSON.parse(entriesOf(state, 'list')[0]?.text ?? '[]') as readonly number[];
      require(new Set(list).size === list.length, 'update', () => `an update was applied twice: ${list.join()}`);
      const lost = acknowledged.filter((own) => !list.includes(own));
      require(lost.length === 0, 'update', () => `updates ${lost.join()} are missing from ${list.join()}`);
    },
  };
}

/**
 * Writes a key idempotently. `kind` selects the write: 0 is a put, 1 an increment (whose result is checked), and 2 a
 * transaction that appends to the value.
 */
async function writeOnce(store: Store, name: string, kind: number): Promise<void> {
  if (kind === 0) await store.kv.put(name, '', { once: name });
  else if (kind === 1) {
    const total = await store.kv.increment(name, { once: name });
    require(total === 1, 'once', () => `increment ${name} returned ${total}, expected 1`);
  } else await store.txn().do(op.append(name, 'x')).commit({ once: name });
}

/** Checks that a write with an idempotency id (the `once` option) is applied only once, however often it is sent. */
export function once(env: ProgramEnvironment): RecipeWorkload {
  let names = 0;
  return {
    processes: 4,
    program: async (store) => {
      names += 1;
      const name = `once/${names}`;
      const kind = names % 3;

      for (let isDone = false; !isDone; ) {
        isDone = await writeOnce(store, name, kind).then(
          // Sometimes resend the write even though it was acknowledged.
          () => env.random() < 0.7,
          (error: unknown) => {
            if (!(error instanceof StoreError) || error.kind === 'invalid') throw error;
            return false;
          },
        );
        await env.sleep(store, env.random() * 500);
      }
    },

    verify: (state) => {
      for (const { name, version } of entriesOf(state, 'once/')) {
        require(version === 1, 'once', () => `write ${name} was applied ${version} times`);
      }
    },
  };
}

/**
 * Checks that no time window exceeds either kind of rate limit. A call counts toward a window only if it both began and
 * ended in that window.
 */
export function rateLimit(env: ProgramEnvironment): RecipeWorkload {
  const [count, perMs] = [5, 4_000];
  const allowed: { readonly beginMs: number; readonly endMs: number }[] = [];
  const tokens: typeof allowed = [];

  return {
    processes: 4,
    program: async (store) => {
      await env.sleep(store, env.random() * 500);
      for (const algorithm of ['sliding-window', 'token-bucket'] as const) {
        // A second limit with the same name but another period shares the keys, and must not loosen the first limit.
        if (env.random() < 0.5) await store.rateLimit('calls', { count: 2 * count, perMs: 200, algorithm });
        const beginMs = env.nowMs();
        const result = await store.rateLimit('calls', { count, perMs, algorithm });
        if (result.allowed) (algorithm === 'token-bucket' ? tokens : allowed).push({ beginMs, endMs: env.nowMs() });
      }
    },

    verify: () => {
      // Skip this check if clocks drift too much. The rate limit is measured on the leader's clock, and a fast clock
      // would allow extra calls.
      if (!env.areClocksAccurate) return;

      const windowMs = perMs * 0.99;
      for (const { beginMs } of allowed) {
        const inside = allowed.filter((one) => one.beginMs >= beginMs && one.endMs < beginMs + windowMs);
        require(inside.length <= count, 'rate limit', () =>
          `rate limit exceeded: ${inside.length} calls were allowed in the ${perMs} ms window starting at ${beginMs}`);
      }

      for (const { beginMs } of tokens) {
        for (const [before, { endMs }] of tokens.filter((one) => one.beginMs >= beginMs).entries()) {
          require(before < count + ((endMs - beginMs) * count) / windowMs, 'rate limit', () =>
            `rate limit exceeded: ${before + 1} tokens were granted between ${beginMs} and ${endMs}`);
        }
      }
    },
  };
}

/**
 * Checks the cache recipe. When the cache's current() method returns, the cache must contain every write that was
 * acknowledged before the call.
 */
export function cache(env: ProgramEnvironment): RecipeWorkload {
  let runs = 0;
  return {
    processes: 3,
    program: async (store) => {
      runs += 1;
      const run = `${runs}/`;
      await using copy = await store.cache({ prefix: 'c/' });

      const own = new Map<string, string>();
      for (let round = 0; round < 20; round += 1) {
        await env.sleep(store, env.random() * 100);
        const name = `${run}${Math.floor(env.random() * 5)}`;
        if (env.random() < 0.4) {
          await store.kv.delete(`c/${name}`);
          own.delete(name);
        } else {
          await store.kv.put(`c/${name}`, String(round));
          own.set(name, String(round));
        }

        await copy.current();
        const found = [...copy]
          .filter(([key]) => key.startsWith(run))
          .map(([key, value]) => `${key}=${value.toString()}`);
        const expected = [...own].map(([key, value]) => `${key}=${value}`);
        const isSame = found.toSorted().join() === expected.toSorted().join();
        require(isSame, 'cache', () => `the cache contains ${found.join()}, expected ${expected.join()}`);
      }
    },
  };
}

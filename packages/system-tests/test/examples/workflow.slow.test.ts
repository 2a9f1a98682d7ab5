/** Runs examples/workflow/workflow.mjs on the virtual clock, with crashes and lost responses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Store, Value } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { HOUR_MS, imported, MINUTE_MS, SEED, sleep, upTo } from './support.js';

interface Call {
  readonly key: string;
}

interface Order {
  readonly state: string;
  readonly steps: Record<string, { readonly isDone?: true }>;
}

interface Orders {
  place(id: string, cents: number): Promise<void>;
  approve(id: string): Promise<string>;
  cancel(id: string): Promise<true>;
  recordOf(id: string): Value<Order>;
  work(options: object): Promise<void>;
}

const { ordersOf, Refusal } = await imported<{
  ordersOf: (store: Store, services?: object) => Orders;
  Refusal: typeof Error;
}>('workflow/workflow.mjs', (text) => text.replace("import { open } from 'quorate';", ''));

const SHIPPED = ['pay', 'ship'];
const REFUNDED = ['pay', 'undo pay'];
const RECALLED = ['pay', 'ship', 'undo ship', 'undo pay'];

interface Story {
  /** The customer and the approver act here, after the order was placed. `reach` waits until a step has begun. */
  readonly act: (orders: Orders, id: string, reach: (step: string) => Promise<void>) => Promise<unknown>;
  readonly state: string;
  /** The effects at the services, in order. */
  readonly effects: readonly string[];
  /** The step that its service refuses. */
  readonly refused?: string;
}

const STORIES: Record<string, Story> = {
  early: { act: (orders, id) => orders.approve(id), state: 'shipped', effects: SHIPPED },
  approved: {
    act: (orders, id, reach) => reach('approval').then(() => orders.approve(id)),
    state: 'shipped',
    effects: SHIPPED,
  },
  ignored: { act: async () => {}, state: 'expired', effects: REFUNDED },
  declined: { act: (orders, id) => orders.approve(id), state: 'no', effects: [], refused: 'pay' },
  soldOut: { act: (orders, id) => orders.approve(id), state: 'no', effects: REFUNDED, refused: 'ship' },
  whilePaying: {
    act: (orders, id, reach) => reach('pay').then(() => orders.cancel(id)),
    state: 'cancelled',
    effects: REFUNDED,
  },
  whileWaiting: {
    act: (orders, id, reach) => reach('approval').then(() => orders.cancel(id)),
    state: 'cancelled',
    effects: REFUNDED,
  },
  whileShipping: {
    act: (orders, id, reach) =>
      orders
        .approve(id)
        .then(() => reach('ship'))
        .then(() => orders.cancel(id)),
    state: 'cancelled',
    effects: RECALLED,
  },
  atOnce: { act: (orders, id) => orders.cancel(id), state: 'cancelled', effects: [] },
};

/** The services. Each applies an idempotency key once. Before or after that, it may fail, or its caller may die. */
class World {
  readonly effects = new Map<string, string[]>();
  crashes = 0;
  repetitions = 0;
  readonly #store: TestStore;

  constructor(store: TestStore) {
    this.#store = store;
  }

  startWorker(): void {
    const process = this.#store.another({ delayMs: 5, losses: 0.03 });
    let isDead = false;
    const mayFail = async (): Promise<void> => {
      if (!isDead && this.#store.random() < 0.15) {
        [isDead, this.crashes] = [true, this.crashes + 1];
        process.crash();
        this.startWorker();
      }
      if (isDead) await new Promise(() => {});
      if (this.#store.random() < 0.15) throw new Error('the service is down');
    };
    const serve = async (argument: unknown, { key }: Call): Promise<string> => {
      const [id = '', step = ''] = key.split('/');
      const record = await ordersOf(this.#store).recordOf(id).get();
      if (record?.steps[step]?.isDone) this.repetitions += 1;
      await mayFail();
      await sleep(this.#store, 200);
      if (STORIES[id]?.refused === step) throw new Refusal('no');
      const effect =
        step.startsWith('undo') && argument !== `${id}/${step.slice(5)}` ? 'undo without its result' : step;
      const effects = this.effects.get(id) ?? [];
      if (!effects.includes(effect)) this.effects.set(id, [...effects, effect]);
      await mayFail();
      return key;
    };
    const services = { charge: serve, ship: serve, refund: serve, recall: serve };
    ordersOf(process, services)
      .work({ ttlMs: 10 * MINUTE_MS, onFailure() {} })
      .catch(() => {});
  }
}

async function play(seed: number): Promise<number> {
  const store = testStore({ seed });
  const [world, orders] = [new World(store), ordersOf(store)];
  const acting: Promise<unknown>[] = [];
  for (const [id, { act }] of Object.entries(STORIES)) {
    const reach = async (step: string): Promise<void> => {
      for await (const order of orders.recordOf(id).follow()) if (order?.steps[step] !== undefined) return;
    };
    for (const _ of ['first', 'repeated']) await orders.place(id, 1_200);
    acting.push(act(orders, id, reach));
  }
  await store.clock.advance(1_000);
  for (const _ of upTo(2)) world.startWorker();

  await store.clock.advance(71 * HOUR_MS);
  await Promise.all(acting);
  assert.equal((await orders.recordOf('ignored').get())?.state, 'open');
  await store.clock.advance(29 * HOUR_MS);
  assert.equal(await orders.approve('ignored'), 'expired');
  for (const id of ['approved', 'ignored']) await orders.cancel(id);
  await store.clock.advance(24 * HOUR_MS);

  const stories = { ...STORIES, approved: { state: 'cancelled', effects: RECALLED } };
  for (const [id, { state, effects }] of Object.entries(stories)) {
    const found = [(await orders.recordOf(id).get())?.state, world.effects.get(id) ?? []];
    assert.deepEqual([seed, id, ...found], [seed, id, state, effects]);
  }
  const { waiting, running, delayed, failed } = await store.queue('workflow/queue').counts();
  assert.deepEqual([seed, world.repetitions, waiting + running + delayed + failed], [seed, 0, 0]);
  return world.crashes;
}

test('every order ends exactly as its story says, and no finished step runs again', async () => {
  const runs = Number(process.env['TEST_RUNS'] ?? 30);
  let crashes = 0;
  for (const run of upTo(runs)) crashes += await play(SEED + run);
  assert.ok(crashes > 3 * runs, `${crashes} crashes`);
});

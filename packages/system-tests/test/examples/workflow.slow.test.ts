/** Runs examples/workflow on the virtual clock, with crashes and lost responses. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Store, Value } from '@quorate/api';
import { type TestStore, testStore } from '@quorate/member/test-store';
import { HOUR_MS, hang, MINUTE_MS, SEED, sleep, upTo } from './support.js';
import { importedTypeScript } from './typescript.js';

interface Call {
  readonly key: string;
  readonly signal: AbortSignal;
  readonly stepKey?: string;
  readonly result?: unknown;
}

interface Steps {
  readonly step: <Result>(name: string, work: (call: Call) => Result, options?: object) => Promise<Awaited<Result>>;
  readonly waitFor: (name: string, timeoutMs: number) => Promise<unknown>;
}

interface Run {
  readonly status: { readonly state: string; readonly reason?: string; readonly jobId?: string };
  readonly steps: Record<string, { readonly state: string }>;
}

interface Workflow {
  start(id: string, input: unknown): Promise<unknown>;
  send(id: string, event: string, value: unknown): Promise<unknown>;
  cancel(id: string): Promise<unknown>;
  recordOf(id: string): Value<Run>;
  work(options?: object): Promise<void>;
}

const { workflowOf, Refusal } = await importedTypeScript<{
  workflowOf: (
    store: Store,
    prefix: string,
    program: (input: string, steps: Steps) => Promise<unknown>,
    options?: object,
  ) => Workflow;
  Refusal: typeof Error;
}>('workflow/workflow.mts');
const { ordersOf } = await importedTypeScript<{ ordersOf: (store: Store, services: object) => Workflow }>(
  'workflow/orders.mts',
);

const RUNS = Number(process.env['TEST_RUNS'] ?? 20);

/** A call of a service. By default, it takes 200 ms and ignores its signal. */
type Serve = (call: Call, behaviour?: { ms?: number; isAbortable?: boolean; error?: Error }) => Promise<string>;

/** The services. Each applies an idempotency key once. Before or after that, it may fail, or its caller may die. */
class World {
  /** For each run, the steps that have had their effect, in order. */
  readonly effects = new Map<string, string[]>();
  /** Calls of finished steps, and undos with a wrong result. */
  readonly mistakes: string[] = [];
  crashes = 0;
  readonly store: TestStore;
  readonly workflow: Workflow;
  readonly #workflowOf: (process: Store, serve: Serve) => Workflow;

  constructor(seed: number, of: (process: Store, serve: Serve) => Workflow) {
    this.store = testStore({ seed });
    this.workflow = of(this.store, () => assert.fail());
    this.#workflowOf = of;
  }

  startWorker(): void {
    const { store } = this;
    const process = store.another({ delayMs: 5, losses: 0.03 });
    let isDead = false;
    const mayFail = async (): Promise<void> => {
      if (!isDead && store.random() < 0.1) {
        [isDead, this.crashes] = [true, this.crashes + 1];
        process.crash();
        this.startWorker();
      }
      if (isDead) await new Promise(() => {});
      if (store.random() < 0.1) throw new Error('the service is down');
    };
    const serve: Serve = async ({ key, signal, stepKey, result }, { ms = 200, isAbortable, error } = {}) => {
      if (isDead) await new Promise(() => {});
      const [id = '', step = ''] = key.split('/').slice(2).map(decodeURIComponent);
      const { steps = {} } = (await this.workflow.recordOf(id).get()) ?? {};
      if (steps[step]?.state !== 'begun') this.mistakes.push(`${key} ran again`);
      const isAborted = steps[step.replace(' (undo)', '')]?.state === 'aborted';
      if (stepKey && result !== (isAborted ? undefined : stepKey)) this.mistakes.push(`${key} got ${String(result)}`);

      await mayFail();
      await Promise.race([sleep(process, ms), ...(isAbortable ? [hang(signal)] : [])]);
      if (error) throw error;
      const effects = this.effects.get(id) ?? [];
      if (!effects.includes(step)) this.effects.set(id, [...effects, step]);
      await mayFail();
      return key;
    };
    this.#workflowOf(process, serve)
      .work({ ttlMs: 10 * MINUTE_MS, onFailure() {} })
      .catch(() => {});
  }

  /** Waits until a step has begun. */
  async reach(id: string, step: string): Promise<void> {
    for await (const run of this.workflow.recordOf(id).follow()) if (run?.steps[step] !== undefined) return;
  }

  /** Returns the run's state, its reason and its effects. */
  async endOf(id: string): Promise<string> {
    const { state, reason } = (await this.workflow.recordOf(id).get())?.status ?? {};
    return `${state}${reason === undefined ? '' : ` (${reason})`}: ${this.effects.get(id)?.join(', ') ?? ''}`;
  }

  async jobs(prefix: string): Promise<number> {
    const { waiting, running, delayed } = await this.store.queue(`${prefix}/queue`).counts();
    return waiting + running + delayed;
  }
}

async function overSeeds(play: (seed: number) => Promise<World>): Promise<void> {
  let crashes = 0;
  for (const seed of upTo(RUNS).map((run) => SEED + run)) {
    const world = await play(seed).catch((cause: unknown) => Promise.reject(new Error(`seed ${seed}`, { cause })));
    assert.deepEqual([seed, world.mistakes], [seed, []]);
    crashes += world.crashes;
  }
  assert.ok(crashes > RUNS, `${crashes} crashes`);
}

test('every order ends as its story says, and no finished step runs again', () =>
  overSeeds(async (seed) => {
    const world = new World(seed, (process, serve) => {
      const refusing = (refused: string) => (order: string, call: Call) =>
        serve(call, order === refused ? { error: new Refusal('no') } : {});
      const recall = (call: Call) => serve(call, call.key.includes('delivered') ? { error: new Refusal('late') } : {});
      return ordersOf(process, { charge: refusing('declined'), ship: refusing('soldOut'), refund: serve, recall });
    });
    const { store, workflow: orders } = world;
    const approve = (id: string) => orders.send(id, 'approval', 'approved');
    const after = (step: string, act: (id: string) => unknown) => (id: string) =>
      world.reach(id, step).then(() => act(id));
    const later = (act: (id: string) => unknown) => (id: string) => sleep(store, 10 * HOUR_MS).then(() => act(id));
    const cancel = (id: string) => orders.cancel(id);
    // A cancelled step that fails may have had no effect, and is undone all the same.
    const stories: Record<string, [act: (id: string) => unknown, end: RegExp]> = {
      early: [approve, /^done: pay, ship$/],
      approved: [later(approve), /^done: pay, ship$/],
      rejected: [later((id) => orders.send(id, 'approval', 'rejected')), /^stopped \(rejected\): pay, pay \(undo\)$/],
      ignored: [() => {}, /^stopped \(expired\): pay, pay \(undo\)$/],
      declined: [approve, /^stopped \(no\): $/],
      soldOut: [approve, /^stopped \(no\): pay, pay \(undo\)$/],
      atOnce: [cancel, /^stopped \(cancelled\): $/],
      whilePaying: [after('pay', cancel), /^stopped \(cancelled\): (pay, )?pay \(undo\)$/],
      whileWaiting: [later(cancel), /^stopped \(cancelled\): pay, pay \(undo\)$/],
      whileShipping: [
        (id) => approve(id).then(() => after('ship', cancel)(id)),
        /^stopped \(cancelled\): pay, (ship, )?ship \(undo\), pay \(undo\)$/,
      ],
      shipped: [
        (id) => approve(id).then(() => later(cancel)(id)),
        /^stopped \(cancelled\): pay, ship, ship \(undo\), pay \(undo\)$/,
      ],
      delivered: [(id) => approve(id).then(() => later(cancel)(id)), /^stopped \(late\): pay, ship$/],
    };
    const acting: unknown[] = [];
    for (const [id, [act]] of Object.entries(stories)) {
      for (const _ of ['first', 'repeated']) await orders.start(id, id);
      acting.push(act(id));
    }
    await store.clock.advance(1_000);
    for (const _ of upTo(2)) world.startWorker();

    await store.clock.advance(71 * HOUR_MS);
    await Promise.all(acting);
    assert.equal(await world.endOf('ignored'), 'open: pay');
    assert.equal(await world.jobs('orders'), 1, 'only the timer of the open order is left');
    await store.clock.advance(12 * HOUR_MS);
    assert.equal(await approve('ignored'), undefined);

    for (const [id, [, end]] of Object.entries(stories)) assert.match(await world.endOf(id), end, id);
    assert.equal(await world.jobs('orders'), 0);
    assert.deepEqual(await store.queue('orders/queue').failed(), []);
    return world;
  }));

test('parallel steps, a loop, long steps and a final failure end as they should', () =>
  overSeeds(async (seed) => {
    let isBroken = true;
    const world = new World(seed, (process, serve) => {
      const program = async (story: string, { step, waitFor }: Steps): Promise<unknown> => {
        const call = (name: string, behaviour?: Parameters<Serve>[1], options?: object) =>
          step(name, (given) => serve(given, behaviour), { undo: serve, ...options });
        await call('first');
        switch (story) {
          case 'parallel':
            return await Promise.all([call('slow', { ms: 90_000 }), call('refused', { error: new Refusal('no') })]);
          case 'beside a wait':
            return await Promise.all([waitFor('reply', 100 * HOUR_MS), call('draft').then(() => call('ask'))]);
          case 'refused beside a wait':
            return await Promise.all([waitFor('reply', 100 * HOUR_MS), call('ask', { error: new Refusal('no') })]);
          case 'loop':
            for (const round of upTo(3)) await call(`round ${round}`).then(() => waitFor(`pause ${round}`, MINUTE_MS));
            return undefined;
          case 'one name':
            for (const _ of upTo(3)) await call('round').catch(() => {});
            return undefined;
          case 'long':
            return await call('render', { ms: 10 * MINUTE_MS, isAbortable: true });
          case 'cancelled':
            await call('render', { ms: 10 * MINUTE_MS, isAbortable: true });
            return await call('never');
          case 'too long':
            return await step('render', () => new Promise(() => {}), { timeoutMs: MINUTE_MS });
          default:
            return await step('upload', (given) => (isBroken ? Promise.reject(new Error('broken')) : serve(given)), {
              undo: serve,
            }).catch(() => call('caught'));
        }
      };
      return workflowOf(process, 'flow', program, { attempts: 25 });
    });
    const { store, workflow } = world;
    const ends = {
      parallel: 'stopped (no): first, slow, slow (undo), first (undo)',
      'beside a wait': 'done: first, draft, ask',
      'refused beside a wait': 'stopped (no): first, first (undo)',
      loop: 'done: first, round 0, round 1, round 2',
      'one name': 'failed (the program uses the name round twice): first, round',
      long: 'done: first, render',
      cancelled: 'stopped (cancelled): first, render (undo), first (undo)',
      'too long': 'failed (the step render took over 60000 ms): first',
      failed: 'failed (broken): first',
      retried: 'done: first, upload',
      'given up': 'stopped (cancelled): first, upload (undo), first (undo)',
    };
    for (const id of Object.keys(ends)) await workflow.start(id, id);
    for (const _ of upTo(2)) world.startWorker();
    void world.reach('beside a wait', 'ask').then(() => workflow.send('beside a wait', 'reply', 'yes'));
    void world
      .reach('cancelled', 'render')
      .then(() => sleep(store, MINUTE_MS))
      .then(() => workflow.cancel('cancelled'));
    await store.clock.advance(12 * HOUR_MS);

    for (const id of ['retried', 'given up']) assert.match(await world.endOf(id), /^failed \(.*\): first$/);
    await workflow.cancel('given up');
    await store.clock.advance(6 * HOUR_MS);
    isBroken = false;
    await workflow.send('failed', 'late', 'an event continues no failed run');
    const { jobId = '' } = (await workflow.recordOf('retried').get())?.status ?? {};
    assert.equal(await store.queue('flow/queue').retry(jobId), true);
    await store.clock.advance(6 * HOUR_MS);

    for (const [id, end] of Object.entries(ends)) {
      // The reason is the last attempt's error, which may be a lost response.
      const allowed = [end, end.replace(/^failed \(.*\)/, 'failed (the connection was lost)')];
      // If the first write of the slow step is lost, the refusal keeps that step from beginning.
      if (id === 'parallel') allowed.push('stopped (no): first, first (undo)');
      assert.ok(allowed.includes(await world.endOf(id)), `${id} ended as ${await world.endOf(id)}`);
    }
    assert.equal(await world.jobs('flow'), 0);
    return world;
  }));

/** Starts the run `a` of a program, with one healthy worker. */
async function started(program: (steps: Steps, store: TestStore) => Promise<unknown>, options?: object) {
  const store = testStore();
  const workflow = workflowOf(store, 'flow', (_, steps) => program(steps, store), options);
  void workflow.work({ onFailure() {} });
  await workflow.start('a', null);
  await store.clock.advance(1_000);
  return { store, workflow, status: async () => (await workflow.recordOf('a').get())?.status };
}

test('the undos wait for a parallel step that has begun', async () => {
  const calls: string[] = [];
  const { store, status } = await started(({ step }, store) =>
    Promise.all([
      step('reserve', () => sleep(store, 90_000).then(() => calls.push('reserved')), {
        undo: () => calls.push('released'),
      }),
      step('pay', () => Promise.reject(new Refusal('declined'))),
    ]),
  );
  assert.deepEqual([await status(), calls], [{ state: 'open' }, []]);
  await store.clock.advance(90_000);
  assert.deepEqual([await status(), calls], [{ state: 'stopped', reason: 'declined' }, ['reserved', 'released']]);
});

test('a last step runs, although the program does not await it', async () => {
  let calls = 0;
  const { status } = await started(async ({ step }) => void step('mail', () => (calls += 1)));
  assert.deepEqual([await status(), calls], [{ state: 'done' }, 1]);
});

test('cancel() aborts a running step at once', async () => {
  const { store, workflow, status } = await started(({ step }) => step('render', ({ signal }) => hang(signal)));
  await workflow.cancel('a');
  await store.clock.advance(100);
  assert.deepEqual(await status(), { state: 'stopped', reason: 'cancelled' });
});

test('cancel() does not try a failed step again', async () => {
  let calls = 0;
  const mail = () => (++calls === 1 ? assert.fail('down') : 'sent');
  const { store, workflow, status } = await started(({ step }) => step('mail', mail), { attempts: 1 });
  assert.equal((await status())?.state, 'failed');
  await workflow.cancel('a');
  await store.clock.advance(1_000);
  assert.deepEqual([await status(), calls], [{ state: 'stopped', reason: 'cancelled' }, 1]);
});

test("a wait's timer is removed when its event comes, although the run goes on", async () => {
  const { store, workflow } = await started(async ({ step, waitFor }) => {
    await waitFor('go', HOUR_MS);
    await step('render', ({ signal }) => hang(signal));
  });
  const timer = () => store.queue('flow/queue').get('flow/runs/a/go');
  assert.equal((await timer())?.state, 'delayed');
  await workflow.send('a', 'go', true);
  await store.clock.advance(100);
  assert.equal(await timer(), undefined);
});

function crashingOf(process: TestStore): Workflow {
  return workflowOf(process, 'flow', (_, { step }) => step('crash', () => new Promise(() => process.crash())));
}

test('a step that always crashes its process fails its run', async () => {
  const store = testStore();
  await crashingOf(store).start('a', null);
  for (const _ of upTo(7)) {
    void crashingOf(store.another()).work({ onFailure() {} });
    await store.clock.advance(MINUTE_MS);
  }
  const { state, reason = '' } = (await crashingOf(store).recordOf('a').get())?.status ?? {};
  assert.match(`${state}: ${reason}`, /^failed: the process ended/);
});

test("a step's result is the same in every job, and any name will do", async () => {
  const seen: unknown[] = [];
  const { store, workflow, status } = await started(async ({ step, waitFor }) => {
    seen.push(await step('constructor', () => new Date(0)));
    seen.push(await waitFor('toString', HOUR_MS));
  });
  assert.deepEqual([await workflow.send('a', 'toString', 1), await workflow.send('a', 'toString', 2)], [1, 1]);
  await store.clock.advance(100);
  assert.deepEqual([seen, await status()], [[new Date(0).toJSON(), new Date(0).toJSON(), 1], { state: 'done' }]);
  await assert.rejects(workflow.send('b', 'go', 1), /flow has no run b/);
  await assert.rejects(workflow.cancel('b'), /flow has no run b/);
});

test("a run that its program's own error has failed can be cancelled", async () => {
  const undone: unknown[] = [];
  const program = async ({ step }: Steps): Promise<void> => {
    await step('pay', () => 'receipt', { undo: ({ result }: Call) => void undone.push(result) });
    throw new TypeError('a bug');
  };
  const { store, workflow, status } = await started(program, { attempts: 1 });
  assert.deepEqual([(await status())?.state, (await status())?.reason, undone], ['failed', 'a bug', []]);
  await workflow.cancel('a');
  await store.clock.advance(100);
  assert.deepEqual([await status(), undone], [{ state: 'stopped', reason: 'cancelled' }, ['receipt']]);
});

test('a program that awaits something outside a step fails, and does not stay open', async () => {
  const { status } = await started((_, store) => sleep(store, 100));
  assert.equal((await status())?.reason, 'the program awaits something that is neither a step nor a wait');
});

/**
 * The workload for transact(): random reads and writes of a few keys, concurrent with compactions.
 *
 * Each run of a transaction's function that writes also puts a receipt key, whose revision shows whether and when the
 * run was committed, even if its response was lost. The checker replays the committed runs one by one in that order.
 * Each must read what it read in the cluster, and the last state must be the store's. A read without a guard may be
 * outdated at the commit, but must agree with the run's other reads on one state. That state includes every commit that
 * was acknowledged before the call, although later reads may reach a member that lags or is cut off.
 */
import type { KeyValue, Store, Tx } from '@quorate/api';
import { allowAnyPut } from '@quorate/recipes/internal';
import type { StateMachine } from '@quorate/state-machine';
import { require } from '../checks/violation.js';
import { entriesOf } from './check-helpers.js';
import type { ProgramEnvironment, RecipeWorkload } from './client-processes.js';

const KEYS = 8;
const SEPARATOR = ' | ';
const RULE = 'serializable';

type Step =
  | { readonly kind: 'put'; readonly key: string; readonly value: string }
  | { readonly kind: 'delete'; readonly key: string }
  | { readonly kind: 'update'; readonly keys: readonly string[]; readonly value: string }
  | { readonly kind: 'get'; readonly keys: readonly string[]; readonly guard: boolean }
  | {
      readonly kind: 'range';
      readonly after: string;
      readonly limit: number;
      readonly descending: boolean;
      readonly guard: boolean;
    };

interface Call {
  readonly steps: readonly Step[];
  readonly isReadOnly: boolean;
  /** The ids of the calls that had returned before this one began. */
  readonly earlierCallIds: readonly number[];
  /** The values read by each run of the transaction's function. */
  readonly runs: string[];
  /**
   * The runs whose results were returned to the caller. There are several if the call was repeated with the `once`
   * option.
   */
  readonly returnedRuns: number[];
}

export function transact(env: ProgramEnvironment): RecipeWorkload {
  const calls: Call[] = [];
  const randomBelow = (bound: number): number => Math.floor(env.random() * bound);

  const callOnce = async (store: Store): Promise<void> => {
    await env.sleep(store, randomBelow(100));
    const id = calls.length;
    const steps = Array.from({ length: 1 + randomBelow(5) }, (_, at) => drawStep(randomBelow, `${id}.${at}`));
    const isReadOnly = steps.every(({ kind }) => kind === 'get' || kind === 'range');
    const earlier = calls.flatMap(({ returnedRuns: returned }, at) => (returned.length > 0 ? [at] : []));
    const call: Call = { steps, isReadOnly, earlierCallIds: earlier, runs: [], returnedRuns: [] };
    calls.push(call);

    const work = async (tx: Tx): Promise<number> => {
      // Most steps are not awaited one by one, so first reads are concurrent, and a read must not see a later write.
      const reads: Promise<string>[] = [];
      for (const step of steps) {
        reads.push(perform(store, tx, step));
        if (step.kind === 'update' || randomBelow(3) === 0) await Promise.all(reads);
        // Sometimes start the next read while one is in flight, so that it goes out as a separate request.
        else if (randomBelow(2) === 0) await Promise.race([Promise.all(reads), env.sleep(store, randomBelow(20))]);
      }

      const run = call.runs.push((await Promise.all(reads)).join(SEPARATOR)) - 1;
      await env.sleep(store, randomBelow(20));
      if (!isReadOnly) tx.put(`receipts/${id} ${run}`, '');
      return run;
    };

    const options = randomBelow(4) === 0 ? [{ once: `call ${id}` }, { once: `call ${id}` }] : [{}];
    await settleAll(options.map(async (one) => call.returnedRuns.push(await store.transact(work, one))));
  };

  return {
    processes: 3,
    readsLocally: true,
    program: async (store) => {
      // Random steps make the puts that transact() refuses as mistakes.
      allowAnyPut(store);
      await settleAll([callOnce(store), callOnce(store)]);
      if (randomBelow(4) === 0) await store.kv.compact((await store.kv.range({ countOnly: true })).revision);
    },
    verify: (state) => checkSerializable(calls, state),
  };
}

/** Like Promise.all(), but waits for all promises to settle before it rejects. */
async function settleAll(calls: readonly Promise<unknown>[]): Promise<void> {
  await Promise.allSettled(calls);
  await Promise.all(calls);
}

function drawStep(randomBelow: (bound: number) => number, value: string): Step {
  const key = (): string => `t/${randomBelow(KEYS)}`;
  const [twice, guard] = [key(), randomBelow(4) > 0];
  const steps: readonly Step[] = [
    { kind: 'update', keys: [twice, key(), twice].slice(randomBelow(3)), value },
    { kind: 'put', key: key(), value },
    { kind: 'delete', key: key() },
    { kind: 'get', keys: [key(), key()].slice(randomBelow(2)), guard },
    {
      kind: 'range',
      after: randomBelow(2) === 0 ? '' : key(),
      limit: randomBelow(3),
      descending: randomBelow(2) === 0,
      guard,
    },
  ];
  return steps[randomBelow(steps.length)] as Step;
}

function formatValue(found: KeyValue | undefined): string {
  return found === undefined ? '-' : String(found.value);
}

/** Derives a new value that includes the end of the old one, so that its length stays bounded. */
function nextValue(old: string, value: string): string {
  return `${old.slice(-16)}+${value}`;
}

async function perform(store: Store, tx: Tx, step: Step): Promise<string> {
  if (step.kind === 'update') {
    const values = step.keys.map((key) => store.value(key).text({ initial: '' }));
    return (await Promise.all(values.map((value) => tx.update(value, (old) => nextValue(old, step.value))))).join();
  }
  if (step.kind === 'get') return (await tx.getMany(step.keys, { guard: step.guard })).map(formatValue).join();
  if (step.kind === 'range') {
    const { after, limit, descending } = step;
    const { keyValues, more } = await tx.range({ prefix: 't/', after, limit, descending, guard: step.guard });
    return `${keyValues.map(formatValue).join()} ${more}`;
  }
  if (step.kind === 'put') tx.put(step.key, step.value);
  else tx.delete(step.key);
  return '';
}

function replay(model: Map<string, string>, step: Step): string {
  if (step.kind === 'update') {
    return step.keys.map((key) => model.set(key, nextValue(model.get(key) ?? '', step.value)).get(key)).join();
  }
  if (step.kind === 'get') return step.keys.map((key) => model.get(key) ?? '-').join();
  if (step.kind === 'range') {
    const { after, limit, descending } = step;
    const keys = [...model.keys()].filter((key) => after === '' || (descending ? key < after : key > after)).toSorted();
    const page = (descending ? keys.toReversed() : keys).slice(0, limit || undefined);
    return `${page.map((key) => model.get(key)).join()} ${page.length < keys.length}`;
  }
  if (step.kind === 'put') model.set(step.key, step.value);
  else model.delete(step.key);
  return '';
}

function readsOf(model: Map<string, string>, { steps }: Call): string {
  return steps.map((step) => replay(model, step)).join(SEPARATOR);
}

function guardedReads(reads: string, { steps }: Call): string {
  const parts = reads.split(SEPARATOR);
  return steps.map((step, at) => ('guard' in step && !step.guard ? '' : parts[at])).join(SEPARATOR);
}

function checkSerializable(calls: readonly Call[], state: StateMachine): void {
  const model = new Map<string, string>();
  const states = [new Map(model)];
  const committed = new Map<number, number>();

  for (const { name } of entriesOf(state, 'receipts/')) {
    const [id = 0, run = 0] = name.split(' ').map(Number);
    const call = calls[id] as Call;
    require(!committed.has(id), RULE, () => `call ${id} was committed twice`);
    committed.set(id, run);

    const reads = readsOf(model, call);
    const isSame = guardedReads(reads, call) === guardedReads(call.runs[run] ?? '', call);
    require(isSame, RULE, () => `call ${id} read ${call.runs[run]}, but its replay read ${reads}`);
    states.push(new Map(model));
  }

  const stored = entriesOf(state, 't/');
  const isEqual = stored.length === model.size && stored.every(({ name, text }) => model.get(`t/${name}`) === text);
  require(isEqual, RULE, () =>
    `the store has ${JSON.stringify(stored)}, but the replay produced ${[...model].join(' ')}`);

  for (const [id, call] of calls.entries()) {
    const isKept = call.isReadOnly || call.returnedRuns.every((run) => run === committed.get(id));
    require(isKept, RULE, () => `call ${id} returned the result of an attempt that was not committed`);

    // A run that commits nothing must still have seen one state.
    const oldest = [...committed.keys()].findLastIndex((one) => call.earlierCallIds.includes(one)) + 1;
    const possible = new Set(states.slice(oldest).map((one) => readsOf(new Map(one), call)));
    for (const reads of call.runs) {
      require(possible.has(reads), RULE, () =>
        `call ${id} read ${reads}, which matches no state of the store since the call started`);
    }
  }
}

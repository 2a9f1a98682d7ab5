/**
 * Tracks every state that the store could be in. An unanswered write may be applied now, later or never, and each new
 * response rules out the states that contradict it.
 */
import { inspect, isDeepStrictEqual } from 'node:util';
import type { Command } from '@quorate/member';
import { StoreModel } from '@quorate/state-machine/reference/store-model';
import type { End, Told } from './writes.js';

interface Possible {
  readonly model: StoreModel;
  /** Writes that never got a response and have not been applied to this model yet. */
  readonly open: readonly OpenWrite[];
}

export interface Written {
  /** Name of the function that made the write. */
  readonly name: string;
  readonly command: Command;
}

interface OpenWrite {
  readonly command: Command;
  /** Number of other writes that have received a response since this write was sent. */
  age: number;
}

const OPERATIONS_MAX = 128;
/** A write without a response is assumed to be lost if it is still unapplied after this many later writes. */
const AGE_MAX = 200;
const POSSIBLE_MAX = 2_000;
const PAST_MAX = 60;

export class PossibleStores {
  /** The most recent responses, for error messages. */
  readonly #past: string[] = [];
  #all: readonly Possible[] = [{ model: new StoreModel(OPERATIONS_MAX), open: [] }];

  get revision(): number {
    return Math.max(...this.#all.map(({ model }) => model.revision));
  }

  /**
   * Applies a write to every state that the store could be in. Throws if none of those states explains the write's
   * response.
   */
  wrote({ name, command }: Written, end: End): void {
    this.#past.push(`${name} ${shown(command.operation)}: ${shown(end)}`);
    if (this.#past.length > PAST_MAX) this.#past.shift();
    if ('told' in end) this.#answered(command, end.told);
    else if (end.outcome === 'unknown') {
      this.#all = this.#all.map(({ model, open }) => ({ model, open: [...open, { command, age: 0 }] }));
    }
  }

  #answered(command: Command, told: Told): void {
    const before = this.#all.flatMap((one) => later(one));
    const answers: unknown[] = [];
    const all = before.flatMap(({ model: known, open }) => {
      const model = before.length === 1 ? known : known.clone();
      const { response } = model.apply(command);
      answers.push(response);
      return isTold(response, told) ? [{ model, open: open.filter(({ age }) => age < AGE_MAX) }] : [];
    });
    if (all.length === 0) {
      throw new Error(`the last response is wrong; right: ${shown(answers.slice(0, 5))}\n${this.#past.join('\n')}`);
    }
    for (const write of new Set(all.flatMap(({ open }) => open))) write.age += 1;
    this.#all = distinct(all);
    if (this.#all.length > POSSIBLE_MAX) throw new Error(`${this.#all.length} stores are possible`);
  }

  /** Keeps only the states that match a member's contents. Throws if none matches. */
  found(contents: readonly string[]): void {
    const all = this.#all
      .flatMap((one) => later(one))
      .filter(({ model }) => isDeepStrictEqual(contentsOf(model), contents));
    if (all.length === 0) {
      const expected = this.#all.map(({ model }) => shown(contentsOf(model)));
      throw new Error(`a member holds ${shown(contents)}, and should hold ${expected.slice(0, 3).join(' or ')}`);
    }
    this.#all = distinct(all);
  }
}

/**
 * Returns all store states that can follow from the given one. These are the state itself, and the results of applying
 * any subset of its unanswered writes in any order.
 */
function later({ model, open }: Possible): Possible[] {
  const all: Possible[] = [{ model, open }];
  for (const [index, write] of open.entries()) {
    const next = model.clone();
    const { revision } = next;
    const { response } = next.apply(write.command);
    const hasChanged = next.revision !== revision || !['put', 'delete', 'txn', 'error'].includes(kindOf(response));
    if (hasChanged) all.push(...later({ model: next, open: open.toSpliced(index, 1) }));
  }
  return all;
}

function kindOf(response: unknown): string {
  return (response as { readonly kind: string }).kind;
}

/** Returns the response's error code, or its kind if it is not an error. */
function codeOf(response: unknown): string {
  return (response as { readonly code?: string }).code ?? kindOf(response);
}

/** Lists everything that all members must agree on, as lines of text: the revisions, each key and each lease. */
function contentsOf(model: StoreModel): string[] {
  const keys = [...model.latest].map(([key, { value, create, mod, version, lease }]) =>
    JSON.stringify([key, value, create, mod, version, String(lease)]),
  );
  const leases = [...model.leases.keys()].map(String);
  return [`revision ${model.revision}`, `compacted ${model.compactRevision}`, ...keys.toSorted(), ...leases.toSorted()];
}

function distinct(all: readonly Possible[]): Possible[] {
  const known = new Map<string, Possible>();
  for (const one of all) {
    const open = one.open.map(({ command }) => shown(command)).join();
    const name = all.length === 1 ? '' : `${contentsOf(one.model).join()} ${open}`;
    if (!known.has(name)) known.set(name, one);
  }
  return [...known.values()];
}

/** Whether the cluster's response (`told`) agrees with the model's response. */
function isTold(response: unknown, told: Told): boolean {
  if ('response' in told) return isDeepStrictEqual(response, told['response']);
  // The model may report either a successful compaction or "already compacted". The embedded API reports both cases as
  // success.
  if ('isCompacted' in told) return ['compact', 'compacted'].includes(codeOf(response));
  const { previous, responses } = response as {
    previous?: unknown;
    responses?: readonly { readonly count?: number }[];
  };
  const facts: Told = {
    ...(response as object),
    isNew: previous === undefined,
    isFirst: responses?.[0]?.count === 0,
  };
  return kindOf(response) !== 'error' && Object.keys(told).every((name) => isDeepStrictEqual(facts[name], told[name]));
}

const SHOWN = { depth: 8, breakLength: Number.POSITIVE_INFINITY, maxArrayLength: 12, maxStringLength: 80 } as const;

function shown(value: unknown): string {
  return inspect(value, SHOWN);
}

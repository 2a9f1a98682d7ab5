/**
 * Leader election: one process leads, and another takes over when the leader dies.
 *
 * Candidates queue up as they do for a lock, and each key's value is the candidate's name. The key layout matches etcd's
 * `concurrency.Election`.
 */
import {
  callback,
  name as nameOf,
  optionsOf,
  signal as signalOf,
  type Table,
  text,
  textOf,
} from '../arguments/kinds.js';
import { StoreError } from '../common/errors.js';
import { endable } from '../common/generators.js';
import { linked } from '../common/signals.js';
import type { KeyValue } from '../store/backend.js';
import type { BasicStore } from '../store/basic-store.js';
import { follow } from './follow.js';
import { isPassingSomeDay, persist } from './retry.js';
import { lineOf, TURN, type Turn, type TurnOptions, takeTurn } from './turns.js';

export interface LeadOptions extends Omit<TurnOptions, 'waitMs'> {
  /** Name by which others see this process. Default: its host and process ID. */
  readonly as?: string;
}

/** Callback that runs while this process is the leader. It must return soon after `leadership.signal` is aborted. */
export type LeaderWork = (leadership: Turn) => unknown;

/** The process that leads. */
export interface Leader {
  /** Name that the leader has given itself. */
  readonly name: string;
  readonly key: string;
  /** Revision at which its key was created: higher for each new leader. */
  readonly revision: number;
}

const LEAD: Table<LeadOptions> = { ttlMs: TURN.ttlMs, signal: TURN.signal, as: text };
const LEADER: Table<{ readonly signal?: AbortSignal }> = { signal: signalOf };

/**
 * Runs `work` whenever this process leads, and again after leadership was lost and won back. Resolves when `work` has ended by itself, the
 * signal was aborted or the store was closed. Rejects with the errors of `work`.
 */
export async function lead(store: BasicStore, name: string, work: LeaderWork, options?: LeadOptions): Promise<void> {
  const { signal, as = store.processName, ...turn } = optionsOf('lead', options, LEAD);
  const run = callback<LeaderWork>()('work', work);
  nameOf('name', name);
  const ends = linked(signal, store.closing);
  try {
    for (;;) {
      const candidacy = { ...turn, signal: ends.signal };
      const campaign = (): Promise<Turn> => takeTurn(store, name, candidacy, { value: as });
      const leadership = await persist(store, ends.signal, campaign, isPassingSomeDay);
      if (leadership === undefined) return;
      if (await leadOnce(leadership, run, ends.signal)) return;
    }
  } catch (error) {
    if (!ends.signal.aborted || !(error instanceof StoreError)) throw error;
  } finally {
    ends.end();
  }
}

/** Runs `work` for one period of leadership. Returns false if leadership was lost and the caller should campaign again. */
async function leadOnce(leadership: Turn, work: LeaderWork, signal: AbortSignal): Promise<boolean> {
  const ends = linked(leadership.signal, signal);
  try {
    // Check before starting: an already aborted signal fires no event, so a callback waiting for `abort` would hang.
    if (ends.signal.aborted) return signal.aborted;
    await work({ ...leadership, signal: ends.signal });
    return signal.aborted || !leadership.signal.aborted;
  } catch (error) {
    // Throwing is a normal reaction to an abort, not a failure.
    if (!ends.signal.aborted) throw error;
    return signal.aborted;
  } finally {
    ends.end();
    await leadership.release();
  }
}

/** Yields the current leader, then every change of leader. Yields undefined when there is no leader. */
export function leader(
  store: BasicStore,
  name: string,
  options?: { readonly signal?: AbortSignal },
): AsyncGenerator<Leader | undefined, void, undefined> {
  return endable((left) => leaders(store, name, options, left));
}

async function* leaders(
  store: BasicStore,
  name: string,
  options: { readonly signal?: AbortSignal } | undefined,
  left: AbortSignal,
): AsyncGenerator<Leader | undefined, void, undefined> {
  const { signal } = optionsOf('leader', options, LEADER);
  let last: KeyValue | undefined;
  let isFirst = true;
  for await (const { state } of follow(store, { prefix: `${nameOf('name', name)}/` }, { signal, left })) {
    const [first] = lineOf(name, state.values());
    if (!isFirst && first?.modRevision === last?.modRevision) continue;
    isFirst = false;
    last = first;
    yield first && { name: textOf(first.value), key: textOf(first.key), revision: first.createRevision };
  }
}

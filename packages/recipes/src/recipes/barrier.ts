/**
 * Barriers: processes wait for each other.
 *
 * Each process writes a leased key, and all processes see the same changes in the same order. So every process sees the last arrival, even
 * if others have already left.
 *
 * A name can be reused in a loop. Each process remembers the revision at which it last passed, and counts only later arrivals. A process
 * that has never passed counts every key, so a latecomer passes a barrier that the others still hold open.
 */
import { name as nameOf, optionsOf, type Table, wholeNumber } from '../arguments/kinds.js';
import { StoreError } from '../common/errors.js';
import type { BasicStore } from '../store/basic-store.js';
import { follow } from './follow.js';
import { abandon, lineOf, patiently, TURN, type Turn, type TurnOptions, takeTurn } from './turns.js';

export interface BarrierOptions extends TurnOptions {
  /** Number of processes that must have arrived. */
  readonly count: number;
}

const BARRIER: Table<BarrierOptions> = { ...TURN, count: wholeNumber(1) };
const MISSING = 'others have not arrived';

/** For each store, the revision at which it last passed each barrier, least recent first. */
const passes = new WeakMap<BasicStore, Map<string, number>>();
/** Number of barriers remembered per store. Bounds the memory of programs that use a new name for every round. */
const REMEMBERED_MAX = 10_000;

function rememberPass(store: BasicStore, name: string, revision: number): void {
  const revisions = passes.get(store) ?? new Map<string, number>();
  passes.set(store, revisions);
  revisions.delete(name);
  revisions.set(name, revision);
  const [oldest = name] = revisions.keys();
  if (revisions.size > REMEMBERED_MAX) revisions.delete(oldest);
}

/** Resolves when `count` processes are at the barrier. Release the result when this process leaves it. */
export async function barrier(store: BasicStore, name: string, options: BarrierOptions): Promise<Turn> {
  const { count, ...turn } = optionsOf('barrier', options, BARRIER);
  const round = {
    count: BARRIER.count('count', count),
    after: passes.get(store)?.get(name) ?? 0,
    isPatient: turn.waitMs !== 0,
  };
  return await patiently(store, nameOf('name', name), turn, async (signal, waits) => {
    // Report a `waitMs` timeout as `conflict`, even if the store has not responded yet.
    if (turn.deadlineMs === undefined) waits(MISSING);
    for (;;) {
      const arrival = { ...turn, waitMs: Infinity, deadlineMs: Infinity, signal };
      const place = await takeTurn(store, name, arrival, { places: Infinity });
      waits(MISSING);
      if (await pass(store, place, round, signal)) return place;
    }
  });
}

interface Round {
  readonly count: number;
  /** Revision at which this process last passed the barrier, or 0. */
  readonly after: number;
  readonly isPatient: boolean;
}

/**
 * Waits until enough processes have arrived, and removes this process's key on failure.
 * Returns false if the key was lost, in which case the process must rejoin the barrier.
 */
async function pass(store: BasicStore, place: Turn, round: Round, signal: AbortSignal): Promise<boolean> {
  const { name } = place;
  // Revisions can go back when a cluster is restored from a backup.
  const after = round.after < place.revision ? round.after : 0;
  let isOpen = false;
  try {
    // Start at the revision of this process's arrival, because others may have arrived and left since then.
    for await (const { state, revision } of follow(
      store,
      { prefix: `${name}/` },
      { signal, revision: place.revision },
    )) {
      const arrivals = lineOf(name, state.values()).filter(({ createRevision }) => createRevision > after);
      if (!arrivals.some(({ createRevision }) => createRevision === place.revision)) return false;
      isOpen = arrivals.length >= round.count;
      if (isOpen) {
        rememberPass(store, name, revision);
        return true;
      }
      if (!round.isPatient) throw new StoreError('conflict', 'rejected', `${name}: ${MISSING}`);
    }
    throw signal.reason;
  } finally {
    if (!isOpen) await abandon(store, place);
  }
}

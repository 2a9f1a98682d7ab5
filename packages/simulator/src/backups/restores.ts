/**
 * Rebuilds states from a bucket as a restore does, and compares what comes out with the reference model. The rule
 * `backup` is broken if:
 *
 * - the keys at any restored revision, or the leases and the time after any entry, differ from the model's;
 * - replaying the log from one full backup does not give the hash of the next;
 * - less can be restored than a leader has reported as uploaded;
 * - the log has a hole that no leader has reported as a gap.
 */
import { createHash } from 'node:crypto';
import { type Archive, ArchiveError, type Catalog, type FullBackup, readCatalog, rebuild } from '@quorate/backup';
import type { ReplicatedState } from '@quorate/replica';
import { rangeOf } from '@quorate/state-machine';
import { type ModelValue, showKeyValue, showModelValue } from '@quorate/state-machine/reference/model-format';
import type { Oracle } from '../checks/oracle.js';
import { require } from '../checks/violation.js';

export const RULE = 'backup';
const ALL_KEYS = { key: '\0', rangeEnd: '\0' };
const CHUNK_BYTES = 64 * 1024;

export interface RestoreExpectation {
  /** The index that must be restorable. */
  readonly index: number;
  /** Whether a leader has reported a gap. */
  readonly hasGaps: boolean;
}

/** Restores every revision that the bucket has. Returns their number. */
export async function checkRestores(archive: Archive, oracle: Oracle, expected: RestoreExpectation): Promise<number> {
  const catalog = await readCatalog(archive);
  require(catalog.timelines.length <= 1, RULE, () =>
    `expected one backup timeline for the cluster, found ${catalog.timelines.length}`);

  const fulls = catalog.timelines[0]?.fulls.filter(({ record }) => record !== undefined) ?? [];
  const model = new ModelKeys(oracle);
  let reached = 0;
  for (const [at, full] of fulls.entries()) {
    const next = fulls[at + 1];
    const { state, problem } = await replay(archive, catalog, full, next?.index ?? Infinity, model);
    reached = state.appliedIndex;

    // A full backup may reach the bucket before the log files that precede it.
    const isLogLate = catalog.timelines.every(({ runs }) => runs.every(({ last }) => last <= reached));
    const isGap = problem?.kind === 'missing' && (expected.hasGaps || isLogLate);
    require(problem === undefined || isGap, RULE, () => `failed to restore from ${full.name}: ${problem?.message}`);

    if (reached !== next?.index) continue;
    require(hashOf(state) === next.record?.stateHash, RULE, () =>
      `replaying the log from ${full.name} does not produce the state in ${next.name}`);
  }

  require(reached >= expected.index, RULE, () =>
    `index ${expected.index} was uploaded, but the restore reached index ${reached}`);
  return model.comparedRevisions;
}

/** Thrown to end a replay at the next full backup. */
class ReplayEndReached extends Error {}

/** Rebuilds from `full` as a restore does, and compares the state after each entry. */
async function replay(
  archive: Archive,
  catalog: Catalog,
  full: FullBackup,
  lastIndex: number,
  model: ModelKeys,
): Promise<{ readonly state: ReplicatedState; readonly problem?: ArchiveError }> {
  const length = (catalog.timelines[0]?.lastIndex ?? 0) - full.index + 1;
  const indexes = new Set(Array.from({ length }, (_, at) => full.index + at));
  const seen: { state?: ReplicatedState } = {};
  const visit = async (state: ReplicatedState): Promise<void> => {
    seen.state = state;
    model.compare(state);
    if (state.appliedIndex === lastIndex) throw new ReplayEndReached();
  };

  try {
    const options = {
      catalog,
      timeline: full.timeline,
      full: full.name,
      pause: () => Promise.resolve(),
      stops: { indexes, visit },
    };
    return await rebuild(archive, { kind: 'latest' }, options);
  } catch (error) {
    const { state } = seen;
    if (state !== undefined && error instanceof ReplayEndReached) return { state };
    if (state !== undefined && error instanceof ArchiveError) return { state, problem: error };
    throw error;
  }
}

function hashOf(state: ReplicatedState): string {
  const frozen = state.freeze();
  const source = frozen.chunks();
  const hash = createHash('sha256');
  for (let chunk = source.next(CHUNK_BYTES); chunk !== undefined; chunk = source.next(CHUNK_BYTES)) hash.update(chunk);
  frozen.release();
  return hash.digest('hex');
}

/**
 * The reference model's keys, advanced revision by revision. They are built from its events, because the model compacts
 * its history.
 */
class ModelKeys {
  comparedRevisions = 0;
  readonly #oracle: Oracle;
  readonly #keys = new Map<string, ModelValue>();
  #revision = 0;

  constructor(oracle: Oracle) {
    this.#oracle = oracle;
  }

  compare(state: ReplicatedState): void {
    const { store } = state;
    this.#oracle.checkSummary(0, state);
    if (store.revision === this.#revision) return;

    for (const { key, keyValue } of this.#oracle.history(ALL_KEYS, this.#revision + 1, store.revision)) {
      if (keyValue === undefined) this.#keys.delete(key);
      else this.#keys.set(key, keyValue);
    }
    this.#revision = store.revision;
    this.comparedRevisions += 1;

    const response = store.range(rangeOf(ALL_KEYS.key, ALL_KEYS.rangeEnd));
    const found = (response.kind === 'range' ? response.keyValues : []).map(showKeyValue).toSorted().join('\n');
    const expected = [...this.#keys]
      .map(([key, value]) => showModelValue(key, value))
      .toSorted()
      .join('\n');
    require(found === expected, RULE, () =>
      `revision ${store.revision} was restored as\n${found}\nbut the model has\n${expected}`);
  }
}

/**
 * A cluster remembers each `--force-new-cluster`. The forced member cannot know which writes the others have committed
 * without it, so its history from the last commit until the force may not be the one that clients saw.
 */
import { SINCE } from '@quorate/state-machine/model/features';
import { hasShape, isInteger, type JsonShape } from '../common/json-shape.js';

/** The state of a member when it was started with `--force-new-cluster`. */
export interface ForcedStart {
  readonly timeMs: number;
  readonly clusterVersion: number;
  /** The last index that the member knew to be committed, and the revision there. */
  readonly commitIndex: number;
  readonly revision: number;
  /** The term of the member's last log entry. */
  readonly lastTerm: number;
}

export interface ForcedStartRecord extends ForcedStart {
  /** Index of the last log entry before the forced removals. */
  readonly index: number;
}

const FORCED_STARTS_MAX = 16;
const FORCED_START_SHAPE: JsonShape<ForcedStart> = {
  timeMs: isInteger,
  clusterVersion: isInteger,
  commitIndex: isInteger,
  revision: isInteger,
  lastTerm: isInteger,
};

export function isForcedStart(value: unknown): boolean {
  return hasShape(value, FORCED_START_SHAPE);
}

/**
 * Records the `--force-new-cluster` behind the removal at `index`. All removals of one forced start carry the same
 * record, which is kept once.
 */
export function withForcedStart(
  forces: readonly ForcedStartRecord[],
  forcing: ForcedStart,
  index: number,
): readonly ForcedStartRecord[] {
  if (forces.at(-1)?.commitIndex === forcing.commitIndex) return forces;
  return [...forces, { ...forcing, index: index - 1 }].slice(-FORCED_STARTS_MAX);
}

/**
 * Returns the records to store in a snapshot. All members must write the same bytes, so a record from an older cluster
 * version is left out, and lasts only while its log entry is replayed.
 */
export function storedForcedStarts(forces: readonly ForcedStartRecord[]): readonly ForcedStartRecord[] | undefined {
  const stored = forces.filter(({ clusterVersion }) => clusterVersion >= SINCE.forceRecords);
  return stored.length === 0 ? undefined : stored;
}

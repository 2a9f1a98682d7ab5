/**
 * A cluster remembers each `--force-new-cluster`. The forced member cannot know which writes the others have committed without it, so
 * its history from the last commit until the force may not be the one that clients saw.
 */
import { SINCE } from '@quorate/store/model/features';
import { hasShape, isInteger, type JsonShape } from '../common/json-shape.js';

/** The forced member's knowledge at its start. */
export interface Forcing {
  readonly timeMs: number;
  readonly clusterVersion: number;
  /** The last index that it knew to be committed, and the revision there. */
  readonly commitIndex: number;
  readonly revision: number;
  /** The term of its last entry. */
  readonly lastTerm: number;
}

export interface Force extends Forcing {
  /** The last entry before the first removal. */
  readonly index: number;
}

const FORCES_MAX = 16;
const FORCING: JsonShape<Forcing> = {
  timeMs: isInteger,
  clusterVersion: isInteger,
  commitIndex: isInteger,
  revision: isInteger,
  lastTerm: isInteger,
};

export function isForcing(value: unknown): boolean {
  return hasShape(value, FORCING);
}

/** Returns the forces after the removal at `index`. Each removal of one force repeats its record. */
export function withForce(forces: readonly Force[], forcing: Forcing, index: number): readonly Force[] {
  if (forces.at(-1)?.commitIndex === forcing.commitIndex) return forces;
  return [...forces, { ...forcing, index: index - 1 }].slice(-FORCES_MAX);
}

/** Returns the forces that snapshots hold. All members must write the same bytes, so an earlier force lasts only while its entry is replayed. */
export function storedForces(forces: readonly Force[]): readonly Force[] | undefined {
  const stored = forces.filter(({ clusterVersion }) => clusterVersion >= SINCE.forceRecords);
  return stored.length === 0 ? undefined : stored;
}

/**
 * The origin of a member's state: the members whose memory the state has passed through. A copy repeats its source's
 * damage, so a check must not count the two as separate witnesses (checks/witnesses.ts).
 *
 * The origin is not replicated. A member stamps its origin and its id on every snapshot that it takes or sends, and a
 * member that loads another member's stamp knows that it holds a copy. A received file is stored as it is, so no crash
 * can separate a state from its origin.
 */
import type { MemberId } from '@quorate/raft';
import type { Origin } from '@quorate/transport/wire';
import { hasShape, isInteger, type JsonShape } from '../common/json-shape.js';
import type { CheckRecord } from './check-record.js';

/** The source of a state that may be a copy of any member's state. No member has this id. */
export const UNKNOWN_SOURCE = 0;
/** Maximum number of sources in an origin. A longer chain of copies counts as unknown. */
const SOURCES_MAX = 32;

/** The origin of a state that the member has built from the log alone. */
export const OWN_ORIGIN: Origin = { sources: [], copiedIndex: 0, agreedIndex: 0 };

export interface OriginStamp extends Origin {
  /** The member that has serialised the state. */
  readonly holder: MemberId;
}

const STAMP: JsonShape<OriginStamp> = {
  holder: isInteger,
  sources: (value) => Array.isArray(value) && value.every(isInteger),
  copiedIndex: isInteger,
  agreedIndex: isInteger,
};

export function unknownOrigin(copiedIndex: number): Origin {
  return { sources: [UNKNOWN_SOURCE], copiedIndex, agreedIndex: 0 };
}

/**
 * Returns the origin of a snapshot at `index` that `self` loads, from its own disk or from `sender`. A restored
 * snapshot has no stamp, and neither has one from before stamps were stored.
 */
export function originOfLoaded(stamp: unknown, index: number, self: MemberId, sender: MemberId): Origin {
  const { holder, sources, copiedIndex, agreedIndex } = hasShape(stamp, STAMP)
    ? (stamp as OriginStamp)
    : { ...unknownOrigin(index), holder: sender };
  if (holder === self) return { sources, copiedIndex, agreedIndex };
  const chain = [...new Set([...sources, holder])];
  return { sources: chain.length > SOURCES_MAX ? [UNKNOWN_SOURCE] : chain, copiedIndex: index, agreedIndex };
}

/**
 * Returns the origin after a check. A copied state counts as independent once a later check finds all hashes equal,
 * with two independent witnesses. Equality among the copies of one source proves nothing.
 */
export function originAfter(origin: Origin, { result, index, witnesses = 0 }: CheckRecord): Origin {
  const isConfirmed = result === 'equal' && witnesses > 1 && index > origin.copiedIndex;
  return isConfirmed ? { ...OWN_ORIGIN, agreedIndex: origin.agreedIndex } : origin;
}

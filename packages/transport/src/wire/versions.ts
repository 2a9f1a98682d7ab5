/**
 * Protocol versions. One version number covers both the messages between members and the commands in the log.
 *
 * A release that changes either format raises `highest`. It also keeps supporting the previous version, so that a
 * cluster can be upgraded one member at a time. Two members use the highest version that both know. Commands use only
 * versions that every member supports (cluster-version.ts). model/features.ts in @quorate/store lists what each version
 * adds.
 *
 * To add a message, command or snapshot format that the previous release cannot read:
 * 1. Add the feature to that list with the next version, in a new minor release, and keep supporting the previous
 *    version.
 * 2. Send nothing newer over a connection that uses an older version.
 * 3. Before proposing a new command, ask refusalOf() in cluster-version.ts.
 *
 * The simulator's plan `rolling-upgrade` runs three releases in one cluster.
 */
import { LATEST_CLUSTER_VERSION } from '@quorate/store/model/features';

export interface VersionRange {
  readonly lowest: number;
  readonly highest: number;
}

/** Versions that this program supports. */
export const VERSIONS: VersionRange = { lowest: 1, highest: LATEST_CLUSTER_VERSION };

/**
 * The only protocol version of release 0.1.0. That release cannot parse the handshake of a newer release, and responds
 * by offering version 1.
 */
export const FIRST_VERSION: VersionRange = { lowest: 1, highest: 1 };

/**
 * Returns the protocol versions to offer after a peer has rejected the first handshake, or undefined if a retry is
 * pointless.
 *
 * A retry helps only with a peer that runs release 0.1.0, which cannot parse an offer of newer versions. The second
 * offer is then version 1 alone. There is no retry if the first offer excluded version 1.
 */
export function nextOffer(offer: VersionRange, theirs: VersionRange): VersionRange | undefined {
  const isFirst = theirs.highest === FIRST_VERSION.highest && offer.highest > FIRST_VERSION.highest;
  return isFirst && offer.lowest <= FIRST_VERSION.highest ? FIRST_VERSION : undefined;
}

/** Returns the highest version in both ranges, or undefined if the ranges do not overlap. */
export function commonVersion(one: VersionRange, other: VersionRange): number | undefined {
  const highest = Math.min(one.highest, other.highest);
  return highest >= Math.max(one.lowest, other.lowest) ? highest : undefined;
}

/** Describes a version mismatch between this member (`own`) and a peer (`other`), and how to fix it. */
export function describeMismatch(own: VersionRange, other: VersionRange): string {
  const isOlder = own.highest < other.lowest;
  const remedy = isOlder ? 'start this member with the same release as the other member' : 'upgrade the other member';
  return `this member supports protocol ${describe(own)}, but the other member supports ${describe(other)}: ${remedy}`;
}

function describe({ lowest, highest }: VersionRange): string {
  return lowest === highest ? `version ${highest}` : `versions ${lowest} to ${highest}`;
}

/**
 * Protocol versions. One version number covers both the messages between members and the commands in the log.
 *
 * A release that changes either format raises `highest`. It also keeps supporting the previous version, so that a cluster can be upgraded
 * one member at a time. Two members use the highest version that both know. Commands use only versions that every member supports
 * (cluster-version.ts).
 *
 *     1   release 0.1.0
 *     2   release 0.2.0: hellos offer a range of versions, the cluster has a version, and revisions can be raised
 *     3   release 0.3.0: commands have an author, and there are users and roles
 *     4   release 0.4.0: changes of membership name their caller, hellos prove the join token, and leases have an owner
 *     5   release 0.5.0: the TTL of a key runs while no member does, the store checks rate limits, a frame updates a hello's marks,
 *         and members exchange reports
 *     6   release 0.6.0: backups have a timeline, revisions have dates, and members compare their states
 *     7   release 0.7.0: commands have tickets, and the store keeps the clients' sessions
 *
 * To add a message, command or snapshot format that the previous release cannot read:
 * 1. Raise `highest` and the release's minor version together, and keep supporting the previous version.
 * 2. Send nothing newer over a connection that uses an older version.
 * 3. Before proposing a new command, ask refusalOf() in cluster-version.ts.
 *
 * The simulator's plan `rolling-upgrade` runs three releases in one cluster.
 */
export interface Versions {
  readonly lowest: number;
  readonly highest: number;
}

/** Versions that this program supports. */
export const VERSIONS: Versions = { lowest: 1, highest: 7 };

/**
 * The only protocol version of release 0.1.0. That release cannot parse the handshake of a newer release, and responds by offering version
 * 1.
 */
export const FIRST_VERSION: Versions = { lowest: 1, highest: 1 };

/**
 * Returns the protocol versions to offer after a peer has rejected the first handshake, or undefined if a retry is pointless.
 *
 * A retry helps only with a peer that runs release 0.1.0, which cannot parse an offer of newer versions. The second offer is then version 1
 * alone. There is no retry if the first offer excluded version 1.
 */
export function nextOffer(offer: Versions, theirs: Versions): Versions | undefined {
  const isFirst = theirs.highest === FIRST_VERSION.highest && offer.highest > FIRST_VERSION.highest;
  return isFirst && offer.lowest <= FIRST_VERSION.highest ? FIRST_VERSION : undefined;
}

/** Returns the highest version in both ranges, or undefined if the ranges do not overlap. */
export function commonVersion(one: Versions, other: Versions): number | undefined {
  const highest = Math.min(one.highest, other.highest);
  return highest >= Math.max(one.lowest, other.lowest) ? highest : undefined;
}

/** Describes a version mismatch between this member (`own`) and a peer (`other`), and how to fix it. */
export function describeMismatch(own: Versions, other: Versions): string {
  const isOlder = own.highest < other.lowest;
  const remedy = isOlder ? 'start this member with the release that the other one runs' : 'upgrade the other member';
  return `this member speaks ${describe(own)}, the other one ${describe(other)}: ${remedy}`;
}

function describe({ lowest, highest }: Versions): string {
  return lowest === highest ? `version ${highest}` : `versions ${lowest} to ${highest}`;
}

/**
 * Manages the cluster version, which determines the commands that may enter the log while members run different
 * releases.
 *
 * Each command begins with the version that it requires. The replicated state records a version that all members
 * support, and refusalOf() rejects newer commands. The leader raises the cluster version once all members, including
 * learners, support the next version:
 *
 *     last old member upgraded -> its handshake reports the version -> the leader proposes it
 *                              -> applied: newer commands are allowed
 *
 * The lowest version that this release speaks needs no consent, so the leader raises a new cluster, or stored data of
 * an older version, to it at once. Beyond it, a new cluster does not wait for a member that has never started, because
 * that member has no data to downgrade.
 *
 * Members report their versions in the handshake rather than in the log, because a member may be downgraded. The entry
 * that raises the version is a single byte: the new version. An older release can read the log up to that entry, and
 * stops there [M8].
 */

import type { Tracer } from '@quorate/io';
import { configMembers, type MemberId, type Raft } from '@quorate/raft';
import { type StateMachine } from '@quorate/state-machine';
import { INITIAL_CLUSTER_VERSION } from '@quorate/state-machine/model/features';
import { VERSIONS, type VersionRange } from '@quorate/transport/wire';
import { type Failure, failure } from '../common/failure.js';
import { encodeVersionEntry, requiredVersionOf, unsupportedVersionFailure } from '../common/log-entries.js';
import type { ReplicaOptions } from '../common/options.js';

export interface ClusterVersionDependencies {
  readonly raft: Pick<Raft, 'config' | 'propose'>;
  readonly trace: Tracer;
  store(): Pick<StateMachine, 'clusterVersion'>;
  /** The highest version that a member supports; undefined if it is not connected. */
  versionOf(member: MemberId): number | undefined;
  /** False for a member that was listed or added, but has never run. */
  hasStarted(member: MemberId): boolean;
  nameOf(member: MemberId): string;
}

export type ClusterVersionOptions = Pick<ReplicaOptions, 'clusterVersionMax' | 'memberId' | 'versions'>;

export class ClusterVersion {
  readonly #self: MemberId;
  readonly #versions: VersionRange;
  readonly #versionMax: number;
  readonly #deps: ClusterVersionDependencies;
  /** The cluster version that this member last proposed, and the term of that proposal. */
  #proposed = { term: 0, version: 0 };

  constructor(options: ClusterVersionOptions, deps: ClusterVersionDependencies) {
    const { versions = VERSIONS } = options;
    this.#self = options.memberId;
    this.#versions = versions;
    this.#versionMax = options.clusterVersionMax ?? versions.highest;
    this.#deps = deps;
  }

  /** Refuses a command that some member may not support. Check every command before it is proposed or forwarded. */
  refusalOf(data: Uint8Array): Failure | undefined {
    const needed = requiredVersionOf(data);
    const { clusterVersion } = this.#deps.store();
    if (needed <= clusterVersion) return undefined;
    const reason = `this needs cluster version ${needed}, and the cluster is at ${clusterVersion}: ${this.#remedyFor(needed)}`;
    return failure('configuration-refused', 'rejected', reason);
  }

  /** True if the command needs a later cluster version, and no member is known to lack that version. */
  awaitsClusterVersion(data: Uint8Array): boolean {
    const needed = requiredVersionOf(data);
    const reached = this.#deps.store().clusterVersion;
    if (needed <= reached || needed > this.#versionMax) return false;
    return this.#others().every((member) => (this.#deps.versionOf(member) ?? needed) >= needed);
  }

  /** True if all members that must support a new cluster version are connected, so that their versions are known. */
  get knowsAllVersions(): boolean {
    return this.#others().every((member) => this.#deps.versionOf(member) !== undefined);
  }

  /** Describes which members prevent upgrading the cluster to version `needed`, and how to fix that. */
  #remedyFor(needed: number): string {
    const deps = this.#deps;
    const others = this.#others().map((member) => ({ name: deps.nameOf(member), version: deps.versionOf(member) }));
    const older = others.filter(({ version = needed }) => version < needed).map(({ name }) => name);
    const silent = others.filter(({ version }) => version === undefined).map(({ name }) => name);
    if (this.#versionMax < needed) older.push('this one');
    const remedies = [
      ...(older.length > 0 ? [`upgrade all members first (${older.join(', ')})`] : []),
      ...(silent.length > 0 ? [`start or remove members that do not respond (${silent.join(', ')})`] : []),
    ];
    return remedies.length > 0 ? remedies.join(', and ') : 'all members support it, so try again in a moment';
  }

  /** Returns a reason to stop if this release does not support the cluster's version. */
  get reasonToStop(): Failure | undefined {
    return unsupportedVersionFailure(this.#deps.store().clusterVersion, this.#versions);
  }

  /**
   * Proposes the next version if all members support it. Only the leader may call this, after it has applied an entry
   * of its own term.
   */
  raise(term: number): boolean {
    const { raft, trace } = this.#deps;
    const from = this.#deps.store().clusterVersion;
    const to = this.#highestCommonVersion();
    const isProposed = this.#proposed.term === term && this.#proposed.version >= to;
    if (to <= from || isProposed || !raft.propose(encodeVersionEntry(to)).accepted) return false;
    this.#proposed = { term, version: to };
    trace.event('cluster-version', { from, to });
    return true;
  }

  #highestCommonVersion(): number {
    const versions = this.#others().map((member) => this.#deps.versionOf(member) ?? INITIAL_CLUSTER_VERSION);
    // A member without the lowest version cannot connect, so nobody waits for its consent.
    return Math.max(this.#versions.lowest, Math.min(this.#versionMax, ...versions));
  }

  /** The other members that must support a new cluster version. A new cluster ignores those that have never started. */
  #others(): readonly MemberId[] {
    const deps = this.#deps;
    const others = configMembers(deps.raft.config).filter((member) => member !== this.#self);
    return deps.store().clusterVersion === INITIAL_CLUSTER_VERSION
      ? others.filter((one) => deps.hasStarted(one))
      : others;
  }
}

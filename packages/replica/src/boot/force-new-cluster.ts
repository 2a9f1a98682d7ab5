/**
 * Implements `--force-new-cluster`: builds the log entries that remove all other members, while this member keeps its
 * data.
 *
 * All entries in this member's log count as committed, even those that were not. This is safe, because an ordinary
 * election can also commit such entries. etcd instead truncates the log at the member's last known commit index.
 * Truncating can lose an acknowledged write, because the member may have stored the write without learning that it was
 * committed.
 *
 * The entries that remove the other members are appended and committed in a single write, in the current term. Each
 * entry is a change that a leader could have made, so the result is an ordinary log [B61] [B62]. As with any removal,
 * the member list records the removed ids, so those members are refused if they reconnect.
 *
 * Use the flag only if the cluster has permanently lost its majority. If the other members are still running, the
 * result is two clusters that share an id and refuse each other's connections (second-cluster.ts).
 */
import {
  applyConfigChange,
  type ConfigChange,
  type ConfigState,
  configMembers,
  decodeConfigChange,
  type Entry,
  encodeConfigChange,
  isVoter,
  type MemberId,
} from '@quorate/raft';
import type { StoredRaft } from '@quorate/raft/internal';
import type { WalBatch } from '@quorate/wal';
import { removalContext } from '../members/member-list.js';

/**
 * The plan for making this member the only one in its cluster.
 * - `change`: the plan carries the log entries to append.
 * - `done`: this member is already the only one.
 * - `stranger`: this member is not in the cluster's configuration.
 */
export type SoleMemberPlan =
  | { readonly kind: 'change'; readonly batch: WalBatch }
  | { readonly kind: 'done' | 'stranger' };

/** The store's version and revision after applying all entries known to be committed, and the wall-clock time. */
export interface ForcedStartState {
  readonly clusterVersion: number;
  readonly revision: number;
  readonly timeMs: number;
}

export function planSoleMember(initial: StoredRaft, self: MemberId, start: ForcedStartState): SoleMemberPlan {
  let { config } = initial.applied;
  let last = initial.compacted.index;
  for (const entry of initial.entries) {
    last = entry.index;
    if (entry.index > initial.applied.index && entry.type === 'config') {
      config = applyConfigChange(config, decodeConfigChange(entry.data));
    }
  }

  if (!configMembers(config).includes(self)) return { kind: 'stranger' };

  const { clusterVersion, revision, timeMs } = start;
  const lastTerm = (initial.entries.at(-1) ?? initial.compacted).term;
  const forcing = { timeMs, clusterVersion, commitIndex: initial.applied.index, revision, lastTerm };
  const changes = changesToRemoveOthers(
    config,
    self,
    removalContext({ barred: true, severed: true, forcing }, clusterVersion),
  );
  if (changes.length === 0) return { kind: 'done' };

  const { term, vote } = initial.hardState;
  const entries = changes.map(
    (change, position): Entry => ({
      index: last + 1 + position,
      term,
      type: 'config',
      data: encodeConfigChange(change),
    }),
  );
  const hardState = { term, vote, commit: last + entries.length };
  return { kind: 'change', batch: { hardState, entries, reset: undefined, mustSync: true } };
}

/**
 * Builds the configuration changes that leave `self` as the only member. They change one voter at a time, because a
 * change by joint consensus could not complete without the other members.
 */
function changesToRemoveOthers(config: ConfigState, self: MemberId, removalBytes: Uint8Array): ConfigChange[] {
  const changes: ConfigChange[] = [];
  let present = config;
  const take = (steps: ConfigChange['changes']): void => {
    const context = steps.length === 0 ? new Uint8Array(0) : removalBytes;
    const change: ConfigChange = { changes: steps, transition: 'auto', context };
    present = applyConfigChange(present, change);
    changes.push(change);
  };
  if (present.votersOutgoing.length > 0) take([]);
  if (!isVoter(present, self)) take([{ type: 'add-voter', member: self }]);
  for (const member of configMembers(present)) if (member !== self) take([{ type: 'remove', member }]);
  return changes;
}

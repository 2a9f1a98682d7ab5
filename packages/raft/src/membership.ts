/**
 * Proposes and applies changes of the configuration (Raft thesis chapter 4). config-change.ts computes the
 * configurations.
 *
 * A change is a log entry and takes effect when a member applies it. Three rules keep the configurations in use at most
 * one change apart:
 * - A leader proposes no change while an earlier one may be unapplied (pendingConfigIndex).
 * - A leader proposes no change before it has committed an entry of its own term. Otherwise an earlier leader's
 *   uncommitted change could still be committed later, and the quorums of the two configurations might not overlap
 *   [B11].
 * - No member campaigns before it has applied all committed changes [B12].
 */
import { assert } from '@quorate/common/assert';
import {
  type ConfigChange,
  type ConfigState,
  type Entry,
  type MemberId,
  NO_MEMBER,
  type ProposeRefusal,
} from './common/types.js';
import {
  applyConfigChange,
  ConfigChangeError,
  configMembers,
  isJoint,
  isLearner,
  leavesJoint,
} from './config/config-change.js';
import { decodeConfigChange, encodeConfigChange } from './config/config-change-codec.js';
import type { Core } from './core.js';
import { recordOwnRemoval } from './election.js';
import { resumeDeferredCampaign } from './follower.js';
import { advanceCommit, appendAsLeader, sendAppend } from './replication.js';
import { Progress } from './tracking/progress.js';
import { abortTransfer } from './transfer.js';

const LEAVE_JOINT: ConfigChange = { changes: [], transition: 'auto', context: new Uint8Array(0) };

/** Returns the reason why `change` cannot be proposed now, or undefined if it is allowed. */
export function configChangeRefusal(core: Core, change: ConfigChange): ProposeRefusal | undefined {
  if (core.pendingConfigIndex > core.log.applied || !core.hasCommittedInTerm) return 'config-pending';
  if (isJoint(core.config) && !leavesJoint(change)) return 'config-pending';
  try {
    applyConfigChange(core.config, change);
  } catch (error) {
    if (error instanceof ConfigChangeError) return 'config-invalid';
    throw error;
  }
  return undefined;
}

export function appendConfigChange(core: Core, change: ConfigChange): Entry {
  const entry = appendAsLeader(core, 'config', encodeConfigChange(change));
  core.pendingConfigIndex = entry.index;
  recordOwnRemoval(core, change);
  return entry;
}

/**
 * Proposes leaving the joint configuration once that configuration is committed (Raft thesis 4.3). After a
 * `joint-explicit` change, the application must propose this itself.
 */
export function leaveJointIfDue(core: Core): void {
  if (core.role !== 'leader' || !core.config.autoLeave || core.isRetiring || core.transferee !== NO_MEMBER) return;
  if (configChangeRefusal(core, LEAVE_JOINT) === undefined) appendConfigChange(core, LEAVE_JOINT);
}

/** Applies a committed change. All entries before it must be applied. */
export function applyConfigEntry(core: Core, entry: Entry): ConfigState {
  const { log } = core;
  assert(entry.type === 'config', () => `entry ${entry.index} is not a configuration change`);
  // Skip this entry if an installed snapshot already covers it. The configuration from that snapshot already includes
  // the entry's change.
  if (entry.index <= log.applied) return core.config;
  const skipped = log.configEntryBetween(log.applied, entry.index - 1);
  assert(skipped === 0, () => `configuration entry ${entry.index} applied before ${skipped}`);
  const config = applyConfigChange(core.config, decodeConfigChange(entry.data));
  log.appliedTo(entry.index);
  core.config = config;
  if (core.role === 'leader') reconfigureLeader(core);
  afterApply(core);
  return config;
}

export function applyNormalEntries(core: Core, index: number): void {
  const { log } = core;
  if (index <= log.applied) return;
  const skipped = log.configEntryBetween(log.applied, Math.min(index, log.commit));
  assert(
    skipped === 0,
    () => `applied(${index}) but configuration entry ${skipped} was not given to applyConfigChange`,
  );
  log.appliedTo(index);
  afterApply(core);
}

function afterApply(core: Core): void {
  leaveJointIfDue(core);
  resumeDeferredCampaign(core);
}

function reconfigureLeader(core: Core): void {
  const { log, options, progress, config } = core;
  const members = configMembers(config);
  for (const id of progress.keys()) {
    if (!members.includes(id)) removePeer(core, id);
  }

  for (const id of members) {
    const known = progress.get(id);
    if (known !== undefined) {
      known.learner = isLearner(config, id);
      continue;
    }

    // Start by sending a new member the leader's last entry, as a probe. If the member rejects the probe, the rejection
    // says where the member's log ends.
    progress.set(
      id,
      new Progress({
        match: 0,
        next: Math.max(log.lastIndex, 1),
        learner: isLearner(config, id),
        nowTick: core.ticks,
        inflightMessagesMax: options.inflightMessagesMax,
        inflightBytesMax: options.inflightBytesMax,
      }),
    );
    core.forceAppendTo.add(id);
  }

  core.peers = members.filter((id) => id !== core.id);
  core.appendsDue = true;
  core.removalRounds.clear();
  core.removalAcks.clear();

  // Removing voters can shrink the quorum, which may allow more entries to commit.
  advanceCommit(core);
  if (core.transferee !== NO_MEMBER && !config.voters.includes(core.transferee)) abortTransfer(core);
}

/**
 * Stops replicating to a removed member. If possible, first sends a final append to tell the member that its removal is
 * committed [B12].
 */
function removePeer(core: Core, id: MemberId): void {
  const progress = core.progress.get(id) as Progress;
  core.progress.delete(id);
  core.forceAppendTo.delete(id);
  core.reads.acknowledged.delete(id);
  if (id === core.id || progress.state === 'snapshot') return;
  if (progress.next - 1 >= core.log.compactedIndex) sendAppend(core, id, progress);
}

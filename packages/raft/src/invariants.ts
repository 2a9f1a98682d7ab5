/**
 * Checks one member's invariants: those of each state (checkState), and those across one input (checkTransition).
 *
 * Tests and the simulator call these after every step. The checks are written independently of the code that maintains
 * the state, so a mistake must be made twice to stay hidden. Tests and documents cite these ids:
 *
 *     S1 index order         T1 term
 *     S2 log                 T2 vote
 *     S3 role                T3 indexes only grow
 *     S4 leader's progress   T4 commits are final
 *     S5 configuration       T5 leader only appends
 *     S6 byte count          T6 role changes
 *     S7 no stale state
 */
import { assert, assertionFailed } from '@quorate/common/assert';
import { type ConfigState, type MemberId, NO_MEMBER, type Role } from './common/types.js';
import { checkInvariants, configMembers } from './config/config-change.js';
import type { Core } from './core.js';
import type { LogPosition, RaftLog } from './log/log.js';
import type { Raft } from './raft.js';

/** The fields that checkTransition() compares. They are cheap to capture before every step. */
export interface RaftSnapshot {
  readonly id: MemberId;
  readonly term: number;
  readonly vote: MemberId;
  readonly role: Role;
  readonly commit: number;
  readonly commitTerm: number;
  readonly applied: number;
  readonly lastIndex: number;
  readonly lastTerm: number;
  readonly compactedIndex: number;
}

export function snapshotState(raft: Raft): RaftSnapshot {
  const { core } = raft;
  const { log } = core;
  return {
    id: core.id,
    term: core.term,
    vote: core.vote,
    role: core.role,
    commit: log.commit,
    commitTerm: log.termAt(log.commit) as number,
    applied: log.applied,
    lastIndex: log.lastIndex,
    lastTerm: log.lastTerm,
    compactedIndex: log.compactedIndex,
  };
}

export function checkState(raft: Raft): void {
  const { core } = raft;
  checkIndexOrder(core);
  checkLog(core);
  checkRole(core);
  const members = checkConfig(core.config);
  if (core.role === 'leader') checkLeader(core, members);
}

/** The members of each configuration that has been checked. Configurations are immutable, so one check is enough. */
const checkedConfigs = new WeakMap<ConfigState, readonly MemberId[]>();

function checkConfig(config: ConfigState): readonly MemberId[] {
  const known = checkedConfigs.get(config);
  if (known !== undefined) return known;
  checkInvariants(config);
  const members = configMembers(config);
  checkedConfigs.set(config, members);
  return members;
}

function checkIndexOrder(core: Core): void {
  const { compactedIndex, applied, handedToApply, commit, lastIndex, persistedIndex, handedToWrite } = core.log;
  const text = (): string =>
    `S1 n${core.id}: compacted ${compactedIndex} <= applied ${applied} <= handed ${handedToApply} <= commit ${commit} ` +
    `<= last ${lastIndex}; persisted ${persistedIndex} <= handed to write ${handedToWrite} <= last`;
  assert(compactedIndex <= applied && applied <= handedToApply && handedToApply <= commit && commit <= lastIndex, text);
  assert(persistedIndex <= handedToWrite && handedToWrite <= lastIndex && compactedIndex <= handedToWrite, text);
  const writing = core.log.writes.length > 0 || core.unreportedSnapshot !== undefined;
  assert(writing || persistedIndex === handedToWrite, () => `S1 n${core.id}: nothing is being written, but ${text()}`);
}

/** The position up to which each log has been checked. Applied entries never change, so one check is enough. */
const checkedLogs = new WeakMap<RaftLog, LogPosition>();

function checkLog(core: Core): void {
  const { log } = core;
  const checked = checkedLogs.get(log);
  let index = log.compactedIndex;
  let term = log.compactedTerm;
  if (checked !== undefined && checked.index > index) ({ index, term } = checked);

  while (index < log.lastIndex) {
    index++;
    const termBefore = term;
    term = log.termAt(index) as number;
    if (term < termBefore) {
      assertionFailed(`S2 n${core.id}: the term decreases from ${termBefore} to ${term} at log index ${index}`);
    }
    if (index === log.applied) checkedLogs.set(log, { index, term });
  }

  // Check only unapplied entries, because applied entries are packed and do not store their index.
  for (let index = log.applied + 1; index <= log.lastIndex; index++) {
    const entry = log.entry(index);
    if (entry.index !== index) {
      assertionFailed(`S2 n${core.id}: entry ${entry.index} is stored at the wrong index (${index})`);
    }
  }

  assert(log.lastTerm === term, () => `S2 n${core.id}: last term ${log.lastTerm}, entries say ${term}`);
  assert(term <= core.term, () => `S2 n${core.id}: an entry of term ${term} in term ${core.term}`);
}

function checkRole(core: Core): void {
  const { role, leader, id, vote } = core;
  assert((role === 'leader') === (leader === id), () => `S3 n${id}: ${role} believes that ${leader} leads`);
  if (role === 'candidate' || role === 'leader') assert(vote === id, () => `S3 n${id}: ${role} voted for ${vote}`);
  if (role !== 'leader') {
    const left = core.progress.size + core.peers.length + core.reads.waiting.length + core.reads.inflightRounds.length;
    assert(left === 0 && core.transferee === NO_MEMBER, () => `S7 n${id}: ${role} keeps a leader's state`);
  }
  const { persistedIndex, compactedIndex } = core.log;
  assert(
    (role !== 'candidate' && role !== 'leader') || persistedIndex >= compactedIndex,
    () => `S3 n${id}: ${role} before its snapshot is written`,
  );
}

function checkLeader(core: Core, members: readonly MemberId[]): void {
  const { id, log, progress } = core;
  assert(
    core.hardStatePersisted.term === core.term && core.hardStatePersisted.vote === id,
    () => `S3 n${id}: leads term ${core.term}, durable is ${core.hardStatePersisted.term}`,
  );

  assert(members.length === progress.size && members.every((member) => progress.has(member)), () => {
    return `S4 n${id}: members ${members.join()}, progress of ${[...progress.keys()].join()}`;
  });
  for (const [member, { match, next, learner }] of progress) {
    assert(
      match <= log.lastIndex && next <= log.lastIndex + 1,
      () => `S4 n${id}: ${member} match ${match} next ${next}`,
    );
    assert(
      learner === core.config.learners.includes(member),
      () => `S4 n${id}: ${member} is${learner ? '' : ' not'} counted as learner`,
    );
  }
  const own = progress.get(id);
  assert(own === undefined || own.match <= log.persistedIndex, () => `S4 n${id}: counts itself before it has written`);

  let changes = 0;
  for (let index = log.applied + 1; index <= log.lastIndex; index++) {
    const entry = log.entry(index);
    if (entry.type === 'config' && entry.term === core.term) changes += 1;
  }
  assert(changes <= 1, () => `S5 n${id}: ${changes} configuration changes of its own term are unapplied`);

  const bytes = log.bytesBetween(log.commit, log.lastIndex);
  assert(
    core.uncommittedBytes === bytes,
    () => `S6 n${id}: counts ${core.uncommittedBytes} uncommitted bytes of ${bytes}`,
  );
}

/** Checks the state change caused by one input since `before` was captured. Returns the `before` for the next input. */
export function checkTransition(before: RaftSnapshot, raft: Raft): RaftSnapshot {
  if (isUnchanged(before, raft)) return before;
  const after = snapshotState(raft);
  const broken = violatedInvariant(before, after, raft);
  if (broken !== undefined) {
    assertionFailed(`${broken} n${after.id}: ${JSON.stringify(before)} -> ${JSON.stringify(after)}`);
  }
  return after;
}

/** Returns the id of the first invariant that the transition violates, or undefined. */
function violatedInvariant(before: RaftSnapshot, after: RaftSnapshot, raft: Raft): string | undefined {
  const sameTerm = after.term === before.term;
  if (after.term < before.term) return 'T1';
  if (sameTerm && before.vote !== NO_MEMBER && after.vote !== before.vote) return 'T2';
  if (after.commit < before.commit || after.applied < before.applied) return 'T3';
  if (after.compactedIndex < before.compactedIndex) return 'T3';

  const term = raft.entryTerm(before.commit);
  if (term === undefined ? before.commit >= after.compactedIndex : term !== before.commitTerm) return 'T4';

  if (sameTerm && before.role === 'leader') {
    const last = raft.entryTerm(before.lastIndex);
    if (last !== undefined && last !== before.lastTerm) return 'T5';
    if (after.lastIndex < before.lastIndex) return 'T5';
    if (after.role !== 'leader' && after.role !== 'follower') return 'T6';
  }

  const isElected = after.role === 'leader' && before.role !== 'leader';
  return isElected && !(sameTerm && before.role === 'candidate') ? 'T6' : undefined;
}

/** Returns true if no field that checkTransition() compares has changed, which is the case after most inputs. */
function isUnchanged(before: RaftSnapshot, { core }: Raft): boolean {
  const { log } = core;
  return (
    log.commit === before.commit &&
    log.lastIndex === before.lastIndex &&
    log.applied === before.applied &&
    core.term === before.term &&
    core.role === before.role &&
    core.vote === before.vote &&
    log.compactedIndex === before.compactedIndex &&
    log.lastTerm === before.lastTerm &&
    log.termAt(log.lastIndex) === before.lastTerm &&
    log.termAt(log.commit) === before.commitTerm &&
    core.id === before.id
  );
}

/** Builds a Ready (see types.ts): the batch of messages to send, entries to write and apply, and reads to serve. */

import type { Entry, HardState, Message, ReadState, Ready, SoftState } from './common/types.js';
import type { Core } from './core.js';
import { canStartReadRound, startReadRound } from './read-index.js';
import { appendsWanted, makeAppends } from './replication.js';

const NO_ENTRIES: readonly Entry[] = Object.freeze([]);
const NO_MESSAGES: readonly Message[] = Object.freeze([]);
const NO_READ_STATES: readonly ReadState[] = Object.freeze([]);

function changedSoftState(core: Core): SoftState | undefined {
  const { role, leader, softStateReported } = core;
  return role === softStateReported.role && leader === softStateReported.leader ? undefined : { role, leader };
}

function changedHardState(core: Core): HardState | undefined {
  const { term, vote, hardStateReported: reported } = core;
  const { commit } = core.log;
  return term === reported.term && vote === reported.vote && commit === reported.commit
    ? undefined
    : { term, vote, commit };
}

/**
 * True if the next output batch (Ready) can carry committed entries. A batch with a snapshot cannot, because the
 * snapshot must be installed first.
 */
function hasEntriesToApply(core: Core): boolean {
  return core.unreportedSnapshot === undefined && core.log.hasEntriesToApply;
}

export function hasReady(core: Core): boolean {
  return (
    core.messages.length > 0 ||
    core.messagesAfterPersist.length > 0 ||
    core.readStates.length > 0 ||
    core.unreportedSnapshot !== undefined ||
    core.log.hasEntriesToWrite ||
    hasEntriesToApply(core) ||
    changedHardState(core) !== undefined ||
    changedSoftState(core) !== undefined ||
    canStartReadRound(core) ||
    appendsWanted(core)
  );
}

export function takeReady(core: Core): Ready {
  startReadRound(core);
  makeAppends(core);

  const { log, options, messages, messagesAfterPersist, readStates } = core;
  const id = core.lastReadyId + 1;
  core.lastReadyId = id;

  const softState = changedSoftState(core);
  if (softState !== undefined) core.softStateReported = softState;
  const hardState = changedHardState(core);
  const reported = core.hardStateReported;
  if (hardState !== undefined) core.hardStateReported = hardState;

  const snapshot = core.unreportedSnapshot;
  core.unreportedSnapshot = undefined;
  const committedEntries =
    snapshot === undefined ? log.takeEntriesToApply(options.committedBytesPerReadyMax) : NO_ENTRIES;
  const entries = log.hasEntriesToWrite ? log.takeEntriesToWrite() : NO_ENTRIES;
  if (entries.length > 0 || hardState !== undefined || snapshot !== undefined) {
    log.trackWrite(id, core.ticks, core.hardStateReported);
  }

  core.messages = messages.length > 0 ? [] : messages;
  core.messagesAfterPersist = messagesAfterPersist.length > 0 ? [] : messagesAfterPersist;
  core.readStates = readStates.length > 0 ? [] : readStates;

  return {
    id,
    softState,
    hardState,
    entries,
    snapshot,
    committedEntries,
    messages: messages.length > 0 ? messages : NO_MESSAGES,
    messagesAfterPersist: messagesAfterPersist.length > 0 ? messagesAfterPersist : NO_MESSAGES,
    readStates: readStates.length > 0 ? readStates : NO_READ_STATES,
    // A new term or vote always needs an fsync [B54].
    //
    // A new commit index needs an fsync only if it commits a configuration change. The change may remove the leader,
    // and the remaining members must not forget that removal in a crash (transfer.ts).
    mustSync:
      entries.length > 0 ||
      snapshot !== undefined ||
      core.hardStateReported.term !== reported.term ||
      core.hardStateReported.vote !== reported.vote ||
      (core.configCommit > reported.commit && core.hardStateReported.commit >= core.configCommit),
  };
}

/**
 * The leader's messages to followers (appends, snapshots, heartbeats) and the commit rule (Raft paper 5.3, 5.4.2).
 *
 * A proposal adds its entry to the log and sets the flag appendsDue, but sends nothing. The append messages are built
 * only when ready() is called. That way, a thousand proposals can share one message per follower.
 */

import type { Entry, EntryType, MemberId } from './common/types.js';
import { committedIndex } from './config/quorum.js';
import type { Core } from './core.js';
import type { Progress } from './tracking/progress.js';

/** Appends an entry to the leader's log. The leader's copy counts towards the quorum only once it is durable. */
export function appendAsLeader(core: Core, type: EntryType, data: Uint8Array): Entry {
  const entry: Entry = { index: core.log.lastIndex + 1, term: core.term, type, data };
  core.log.append(entry);
  core.uncommittedBytes += data.length;
  core.appendsDue = true;
  return entry;
}

/**
 * Commits up to the last entry that a quorum has stored, provided that this entry is from the leader's current term.
 *
 * Entries of earlier terms are committed only together with an entry of the current term (Raft paper 5.4.2, figure 8)
 * [B1].
 */
export function advanceCommit(core: Core): boolean {
  const { log } = core;
  const index = committedIndex(core.config, core.matchOf);
  if (index <= log.commit || log.termAt(index) !== core.term) return false;
  const before = log.commit;
  core.uncommittedBytes -= log.bytesBetween(before, index);
  raiseCommit(core, index);
  core.appendsDue = true;
  return true;
}

/** Raises the commit index. Always call this function instead of calling log.commitTo() directly. */
export function raiseCommit(core: Core, index: number): void {
  const before = core.log.commit;
  if (!core.log.commitTo(index)) return;
  for (let position = before + 1; position <= index; position++) {
    if (core.log.type(position) === 'config') core.configCommit = position;
  }
}

/**
 * True if makeAppends() would send something to this member. Keep the two functions in exact agreement, because
 * hasReady() relies on this one to report pending output.
 */
function appendWanted(core: Core, id: MemberId, progress: Progress): boolean {
  if (progress.isPaused()) return false;
  const { log } = core;
  // Do not send a snapshot to an inactive member. Wait until it responds to a heartbeat.
  if (progress.next - 1 < log.compactedIndex) return progress.recentlyActive;
  if (core.forceAppendTo.has(id)) return true;
  if (progress.state !== 'replicate') return progress.next <= log.lastIndex;
  if (progress.next <= log.lastIndex && !progress.inflights.full()) return true;
  return progress.canBumpCommit(log.commit);
}

export function appendsWanted(core: Core): boolean {
  if (!core.appendsDue) return false;
  for (const id of core.peers) {
    if (appendWanted(core, id, core.progress.get(id) as Progress)) return true;
  }
  return false;
}

/** Sends each peer as many appends as flow control allows. */
export function makeAppends(core: Core): void {
  if (!core.appendsDue) return;
  for (const id of core.peers) {
    const progress = core.progress.get(id) as Progress;
    while (appendWanted(core, id, progress)) sendAppend(core, id, progress);
    core.forceAppendTo.delete(id);
  }
  core.appendsDue = false;
}

/**
 * Sends one append, starting at the follower's next index. Sends a snapshot instead if those entries have been
 * compacted.
 */
export function sendAppend(core: Core, to: MemberId, progress: Progress): void {
  const { log, options } = core;
  const previousIndex = progress.next - 1;
  const previousTerm = log.termAt(previousIndex);
  core.forceAppendTo.delete(to);
  if (previousTerm === undefined) {
    sendSnapshot(core, to, progress);
    return;
  }

  // If a large probe or too many appends are in flight, send an empty append. The response then shows whether those
  // were lost.
  const isWindowFull = progress.state === 'replicate' && progress.inflights.full();
  const entries = isWindowFull || progress.hasLargeProbe ? [] : log.slice(progress.next, options.appendBytesMax);
  const bytes = log.weightBetween(previousIndex, previousIndex + entries.length);

  core.send({
    type: 'append',
    from: core.id,
    to,
    term: core.term,
    previousIndex,
    previousTerm,
    entries,
    commit: log.commit,
  });

  progress.sentEntries(entries.length, bytes);
  progress.sentCommit(log.commit);
}

/**
 * Queues an install-snapshot message, which asks the application to send the follower a snapshot taken at the last
 * applied index. Entries after that index stay in memory until the snapshot has arrived (see compact() in raft.ts).
 */
function sendSnapshot(core: Core, to: MemberId, progress: Progress): void {
  const { log } = core;
  const index = log.applied;
  progress.becomeSnapshot(index);
  core.send({
    type: 'install-snapshot',
    from: core.id,
    to,
    term: core.term,
    snapshot: { index, term: log.termAt(index) as number, config: core.config },
  });
}

/**
 * Sends a heartbeat to every follower. `readContext` is the number of the heartbeat round, which followers echo to
 * confirm waiting reads, or 0 if no confirmation is needed.
 */
export function broadcastHeartbeat(core: Core, readContext: number): void {
  for (const to of core.peers) {
    const progress = core.progress.get(to) as Progress;
    // Cap the commit index at the follower's match index, because the follower's log may differ from the leader's
    // beyond that point.
    const commit = Math.min(progress.match, core.log.commit);
    if (core.isRetiring && commit >= core.configCommit && readContext > 0 && !core.removalRounds.has(to)) {
      core.removalRounds.set(to, readContext);
    }
    core.send({ type: 'heartbeat', from: core.id, to, term: core.term, commit, readContext });
    progress.sentCommit(commit);
  }
}

/**
 * Decides when a leader resigns over its disk (docs/internals/decisions/0045-slow-is-not-dead.md). An election helps only if the other
 * voters' disks are clearly better, so the leader compares its write of an entry with theirs [C6].
 */
import type { MemberId } from './common/types.js';
import { committedIndex } from './config/quorum.js';
import type { Core } from './core.js';

/** A write may wait for the sync before it, so an equal disk can take twice as long as the others. */
const SLOWER_FACTOR = 3;
/** Election timeouts after which a disk counts as dead. Voters that the leader cannot hear may be able to form a majority without it. */
const DEAD_ELECTIONS = 32;

/** Returns whether the leader should make way for another voter. Call it at each tick, because it also times the other voters. */
export function compareDisks(core: Core): boolean {
  const { log, ticks, options } = core;
  if (log.writes.length === 0) return false;
  const heard = core.peers.filter((id) => core.progress.get(id)?.learner === false && core.hears(id));
  if (heard.length === 0) return false;
  log.writes.storedByOthers(indexAtOthers(core, heard), ticks);
  // A write without entries cannot be compared, because the others acknowledged its index before it began.
  const write = log.writes.firstBeyond(log.persistedIndex);
  if (write === undefined) return false;
  const ownTicks = ticks - write.tick;
  if (ownTicks > DEAD_ELECTIONS * options.electionTicks) return true;
  return write.othersTicks !== undefined && ownTicks > SLOWER_FACTOR * write.othersTicks + options.electionTicks;
}

/** The last index that a majority without the leader has stored, or all voters that the leader hears. */
function indexAtOthers(core: Core, heard: readonly MemberId[]): number {
  const atMajority = committedIndex(core.config, (id) => (id === core.id ? 0 : core.matchOf(id)));
  return Math.max(atMajority, Math.min(...heard.map(core.matchOf)));
}

/**
 * Decides when a leader steps down because its disk is slow (docs/internals/decisions/slow-is-not-dead.md). An
 * election helps only if the other voters' disks are clearly faster, so the leader compares its time to write an entry
 * with theirs [C6].
 */
import type { MemberId } from './common/types.js';
import { committedIndex } from './config/quorum.js';
import type { Core } from './core.js';

/**
 * Factor by which the leader's write must be slower than the other voters'. An equally fast disk can take twice as
 * long, waiting for a previous sync.
 */
const SLOWER_FACTOR = 3;
/**
 * Election timeouts after which a leader with a stuck write steps down without comparing. Voters that it cannot reach
 * may form a majority without it.
 */
const DEAD_DISK_TIMEOUTS = 32;

/**
 * Returns whether the leader should step down. Call it at each tick, because it also measures the other voters' write
 * times.
 */
export function checkSlowDisk(core: Core): boolean {
  const { log, ticks, options } = core;
  if (log.writes.length === 0) return false;
  const responsive = core.peers.filter((id) => core.progress.get(id)?.learner === false && core.isResponsive(id));
  if (responsive.length === 0) return false;
  log.writes.storedByOthers(indexStoredByOthers(core, responsive), ticks);
  // A write without entries cannot be compared, because the others acknowledged its index before it began.
  const write = log.writes.firstBeyond(log.persistedIndex);
  if (write === undefined) return false;
  const ownTicks = ticks - write.tick;
  if (ownTicks > DEAD_DISK_TIMEOUTS * options.electionTicks) return true;
  return write.othersTicks !== undefined && ownTicks > SLOWER_FACTOR * write.othersTicks + options.electionTicks;
}

/** Returns the highest index stored either by a majority that excludes the leader, or by all responsive voters. */
function indexStoredByOthers(core: Core, responsive: readonly MemberId[]): number {
  const atMajority = committedIndex(core.config, (id) => (id === core.id ? 0 : core.matchOf(id)));
  return Math.max(atMajority, Math.min(...responsive.map(core.matchOf)));
}

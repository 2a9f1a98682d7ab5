/** The parts of the recipes that adapters, servers and the simulator build on. */

export { retryUntilAborted } from './common/retry.js';
export { parseParticipant } from './locks/participant.js';
export { BoundedEntries, checkBytesMax } from './memo/bounded-entries.js';
export { isMissed, keysOf, parseRuns, SCHEDULES_PREFIX, scheduleNameOf } from './schedule/state.js';
export { allowAnyPut } from './transact/mistakes.js';

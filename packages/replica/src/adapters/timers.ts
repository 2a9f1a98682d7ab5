/** Node.js timer functions, captured at module load because test tools may later replace the globals. */
import { nextTick } from 'node:process';
import { clearTimeout, setImmediate, setInterval, setTimeout } from 'node:timers';

export const later: typeof setTimeout = setTimeout;
export const repeatedly: typeof setInterval = setInterval;
export const soon: typeof setImmediate = setImmediate;
export const next: typeof nextTick = nextTick;
/** Cancels a timeout or an interval. */
export const forget: typeof clearTimeout = clearTimeout;

/**
 * Tracks whether the page's member can be reached. Any call may report a failure, but only the stream of overviews
 * reports the recovery: `quorate ui` and the playground respond even when all members are dead.
 */
import { type ReadonlySignal, signal } from '@preact/signals';

/** `lastHeardAt` is the time of the last response, in milliseconds since 1970. */
export type ConnectionState = { readonly isUp: true } | { readonly isUp: false; readonly lastHeardAt: number };

const state = signal<ConnectionState>({ isUp: true });
const resumeEvents = new EventTarget();
let lastHeardAt = Date.now();

export const connection: ReadonlySignal<ConnectionState> = state;

/** Wakes all pending retries and polls at once. */
export function resume(): void {
  resumeEvents.dispatchEvent(new Event('resume'));
}

export function markConnected(): void {
  lastHeardAt = Date.now();
  if (state.peek().isUp) return;
  state.value = { isUp: true };
  resume();
}

export function markDisconnected(): void {
  if (state.peek().isUp) state.value = { isUp: false, lastHeardAt };
}

document.addEventListener('visibilitychange', () => {
  if (!document.hidden) resume();
});
addEventListener('online', resume);

/**
 * Waits for `ms`, for resume() or for the abort. A hidden tab goes on waiting, so that it costs the cluster nothing.
 */
export function pause(ms: number | undefined, abort: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    if (abort.aborted) return resolve();
    const end = (): void => {
      if (document.hidden && !abort.aborted) return;
      clearTimeout(timer);
      resumeEvents.removeEventListener('resume', end);
      abort.removeEventListener('abort', end);
      resolve();
    };
    const timer = ms === undefined ? undefined : setTimeout(end, ms);
    resumeEvents.addEventListener('resume', end);
    abort.addEventListener('abort', end);
  });
}

/** The present time, for components that show an age or a countdown. */
import { type ReadonlySignal, signal } from '@preact/signals';
import { session } from './session.js';

const tick = signal(Date.now());
setInterval(() => {
  if (!document.hidden) tick.value = Date.now();
}, 1000);

/** Milliseconds since 1970, updated every second. A component that reads it re-renders every second. */
export const now: ReadonlySignal<number> = tick;

/** Milliseconds that a countdown has run since it was loaded. In a copy, time stands still. */
export function countedDownSince(loadedAt: number): number {
  return session.value?.copy ? 0 : Math.max(0, now.value - loadedAt);
}

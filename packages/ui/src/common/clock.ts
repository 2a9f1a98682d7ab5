/** The present time, for components that show an age or a countdown. */
import { type ReadonlySignal, signal } from '@preact/signals';

const tick = signal(Date.now());
setInterval(() => {
  if (!document.hidden) tick.value = Date.now();
}, 1000);

/** Milliseconds since 1970, updated every second. A component that reads it re-renders every second. */
export const now: ReadonlySignal<number> = tick;

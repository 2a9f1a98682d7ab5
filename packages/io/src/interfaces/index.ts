/** Interfaces to everything that a member needs from its machine, such as the clock, disk and network. */

export type { Platform } from '@quorate/state-machine';
export * from './clock.js';
export * from './disk.js';
export * from './event-loop.js';
export * from './network.js';
export * from './random.js';
export * from './trace.js';

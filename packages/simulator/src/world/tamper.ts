/**
 * Hooks that let tests inject bugs into a member's disk or network, or into a client's history. A run with an injected
 * bug must fail, which shows that the checkers work.
 */
import type { Disk, NetworkInput } from '@quorate/io';
import type { Operation } from '../checks/history.js';
import type { Stream } from './random.js';

export interface Tamper {
  /** Wraps the member's disk. */
  disk?(disk: Disk, random: Stream): Disk;
  /** Intercepts the frames sent to member `to`. */
  input?(input: NetworkInput, to: number, random: Stream): NetworkInput;
  /** May alter a completed operation before it is added to the history. */
  operation?(operation: Operation, random: Stream): void;
}

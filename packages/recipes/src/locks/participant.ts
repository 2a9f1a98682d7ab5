/**
 * The value of a key in a lock, a semaphore or a barrier, which shows operators who waits for what. No recipe depends
 * on it: etcd's clients leave the value empty, and an election candidate's value is its name.
 */
import { decodeUtf8 } from '@quorate/store/arguments/values';
import type { BasicStore } from '@quorate/store/basic-store';

export interface Participant {
  readonly kind: 'lock' | 'semaphore' | 'barrier';
  /** The `count` of a semaphore or a barrier. */
  readonly count?: number | undefined;
  /** Host name and process id. */
  readonly process: string;
  /** Time at which the process joined the wait queue, in milliseconds since 1970. */
  readonly askedAt: number;
}

/** Longer values are not parsed. */
const VALUE_BYTES_MAX = 1024;
const KINDS: readonly unknown[] = ['lock', 'semaphore', 'barrier'];

export function encodeParticipant(store: BasicStore, kind: Participant['kind'], count?: number): string {
  return JSON.stringify({ kind, count, process: store.processName, askedAt: store.clock.dateMs() });
}

/** Returns undefined for a value that encodeParticipant() has not made. */
export function parseParticipant(value: Uint8Array): Participant | undefined {
  if (value.length === 0 || value.length > VALUE_BYTES_MAX) return undefined;
  try {
    const { kind, count, process, askedAt } = JSON.parse(decodeUtf8(value)) as Participant;
    const hasCount = kind === 'lock' ? count === undefined : Number.isInteger(count);
    const isValid = KINDS.includes(kind) && hasCount && typeof process === 'string' && typeof askedAt === 'number';
    return isValid ? { kind, count, process, askedAt } : undefined;
  } catch {
    return undefined;
  }
}

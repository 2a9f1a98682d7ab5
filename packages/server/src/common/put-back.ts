/** The one rule for the keys that `quorate undo` and the page's Put back leave alone, and its exception for jobs' delays. */

/** The prefix of the records of schedules, rate limits and `once`. */
const RECIPES = 'quorate/';
/** Length of a time in milliseconds since 1970. */
const DUE_DIGITS = 13;

/** A key that differs between a past state and the present. */
export interface Candidate {
  /** Whether the key is below `quorate/`, although the user did not ask for keys there. */
  readonly isRecord: boolean;
  readonly hadLease: boolean;
  readonly hasLease: boolean;
}

/**
 * Returns why a key must stay as it is, if it must:
 * - `recipe`: an old record would make work happen twice.
 * - `leased`: a lock or a session that came back would have no owner, and one that was deleted would still have one.
 */
export function reasonToLeave({ isRecord, hadLease, hasLease }: Candidate): 'recipe' | 'leased' | undefined {
  if (isRecord) return 'recipe';
  return hadLease || hasLease ? 'leased' : undefined;
}

/** Whether a key or a prefix is below `quorate/`. Text has one character for each byte. */
export function isBelowRecipes(key: Buffer | string): boolean {
  return (typeof key === 'string' ? key : key.toString('latin1', 0, RECIPES.length)).startsWith(RECIPES);
}

/**
 * Returns the time at which a queue's job is due, in milliseconds since 1970, if the key is the job's delay. A delay has a lease, but no
 * owner who would write it again. A deleted delay must therefore come back with the rest of its time, or its job would start at once.
 */
export function dueMsOf(past: {
  readonly key: Buffer | string;
  readonly value: Uint8Array;
  readonly lease: bigint;
}): number | undefined {
  const { key, value, lease } = past;
  if (lease === 0n || value.length !== DUE_DIGITS || !key.includes('/delays/')) return undefined;
  const text = String.fromCharCode(...value);
  return /^\d+$/.test(text) ? Number(text) : undefined;
}

/** Returns the TTL of a delay that is written now. Its time may have passed since the comparison. */
export function ttlMsUntil(dueMs: number): number {
  return Math.max(1, dueMs - Date.now());
}

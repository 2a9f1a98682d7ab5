/**
 * Decides which keys `quorate undo` and the web page's "Put back" action skip. Jobs' delays have their own rule: see
 * dueMsOf().
 */

/** The prefix of the records of schedules, rate limits and `once`. */
const RECIPE_PREFIX = 'quorate/';

/** A key that differs between a past state and the present. */
export interface UndoCandidate {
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
export function reasonToSkip({ isRecord, hadLease, hasLease }: UndoCandidate): 'recipe' | 'leased' | undefined {
  if (isRecord) return 'recipe';
  return hadLease || hasLease ? 'leased' : undefined;
}

/** Whether a key or a prefix is below `quorate/`. Text has one character for each byte. */
export function hasRecipePrefix(key: Buffer | string): boolean {
  return (typeof key === 'string' ? key : key.toString('latin1', 0, RECIPE_PREFIX.length)).startsWith(RECIPE_PREFIX);
}

/**
 * The leader's limits on the JSON merges of one command. Every member applies them in one turn, in which it sends no
 * heartbeat.
 *
 * The state machine does not enforce the limits, because existing logs must replay with the same results.
 *
 * A merge above 250 kB waits for earlier writes of its key, and later writes wait for the merge.
 */
import type { Key, PutOperation, StateMachine } from '@quorate/state-machine';
import { type Failure, failure } from '../common/failure.js';

/**
 * Maximum number of JSON properties outside arrays, in the patches and the values together. A merge indexes those, in
 * about 2 µs each.
 */
const PROPERTIES_MAX = 50_000;
/** Length of the shortest property, `"":0,`. */
const PROPERTY_BYTES_MIN = 5;
const VALUE_BYTES_MAX = 4 * 1024 * 1024;

const [QUOTE, COLON, OPEN_ARRAY, BACKSLASH, CLOSE_ARRAY] = [0x22, 0x3a, 0x5b, 0x5c, 0x5d];

/** Bounds on a key's value after the unapplied log entries. */
export interface PendingValues {
  valueBytesBound(key: Key): number;
  mayGrow(key: Key): boolean;
}

function propertiesIn(json: Uint8Array): number {
  let [count, arrays] = [0, 0];
  for (let at = 0; at < json.length; at += 1) {
    const byte = json[at];
    if (byte === QUOTE) {
      for (at += 1; at < json.length && json[at] !== QUOTE; at += 1) if (json[at] === BACKSLASH) at += 1;
    } else if (byte === OPEN_ARRAY) arrays += 1;
    else if (byte === CLOSE_ARRAY) arrays -= 1;
    else if (byte === COLON && arrays === 0) count += 1;
  }
  return count;
}

/** Refuses JSON merges that are too large. Returns `wait` if the values are large, and depend on unapplied entries. */
export function checkMerges(
  store: StateMachine,
  merges: readonly PutOperation[],
  pending: PendingValues,
): Failure | 'wait' | undefined {
  const bytes = merges.reduce((sum, { key, value }) => sum + value.length + pending.valueBytesBound(key), 0);
  if (bytes <= PROPERTIES_MAX * PROPERTY_BYTES_MIN) return undefined;
  if (merges.some(({ key }) => pending.mayGrow(key))) return 'wait';

  const values = merges.flatMap(({ key }) => store.get(key)?.value ?? []);
  const isSmall = values.reduce((sum, { length }) => sum + length, 0) <= VALUE_BYTES_MAX;
  const texts = [...values, ...merges.map(({ value }) => value)];
  if (isSmall && texts.reduce((sum, text) => sum + propertiesIn(text), 0) <= PROPERTIES_MAX) return undefined;

  const allowed =
    `${PROPERTIES_MAX} properties across all values and patches (not counting those inside arrays) ` +
    `and ${VALUE_BYTES_MAX} bytes of existing values`;
  return failure(
    'configuration-refused',
    'invalid',
    `the merge is too large; allowed: ${allowed}. Use a put instead, or store smaller values`,
  );
}

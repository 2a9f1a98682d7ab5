/** Recognizes a default that comes from the clock, such as an expiry. Two runs in a row give it the same value. */
import { type AddedField, type Checked, differsAt, leavesOf, nameOf, withFields } from './added-fields.js';

const DECADE_MS = 10 * 365 * 86_400_000;
const MOMENT_MS = 5_000;
/** 16 bytes or more in hex, base64 or base64url, but no UUID. */
const CIPHERTEXT = /[A-Za-z\d+/]{22,}|(?<![\w-])(?![\da-f]{8}-)[\w-]{32,}/gi;
/** More readings of the clock than fit into a millisecond. */
const READINGS_MAX = 200_000;

/** Returns the milliseconds from now to a time in seconds, in milliseconds or in ISO form. */
export function spanOf(value: unknown): number | undefined {
  let ms = Number.NaN;
  if (typeof value === 'number') ms = value < 1e11 ? value * 1000 : value;
  else if (typeof value === 'string' && /^\d{4}-\d\d-\d\d/.test(value)) ms = Date.parse(value);
  const span = ms - Date.now();
  return Math.abs(span) < DECADE_MS ? span : undefined;
}

export function hasSpan(value: unknown, span: number): boolean {
  return Math.abs((spanOf(value) ?? Number.NaN) - span) < MOMENT_MS;
}

/** A timer would never fire under a test's fake timers, whose clock may stand still. */
export function spinUntilAfter(ms: number): void {
  for (let readings = 0; readings < READINGS_MAX && Date.now() === ms; ) readings += 1;
}

/** Returns the times that stay as they are when the input's ciphertexts change. The schema must be synchronous. */
export function undecryptedTimesAmong(checked: Checked, leaves: readonly AddedField[]): AddedField[] {
  const times = leaves.filter(({ value }) => spanOf(value) !== undefined);
  if (times.length === 0) return times;
  const changes = leavesOf({ path: [], value: checked.input }).flatMap((leaf) => {
    const value = garbled(leaf);
    return value === leaf.value ? [] : [{ path: leaf.path, value }];
  });
  const output = checked.run(withFields(checked.input, changes));
  return times.filter((time) => !differsAt(time, checked.output, output));
}

/** The start of each ciphertext stays, because a schema may check a prefix. Words, paths and URLs stay whole. */
function garbled(leaf: AddedField): unknown {
  const { value } = leaf;
  const isLateByte = typeof value === 'number' && value === (value & 255) && Number(nameOf(leaf)) >= 8;
  if (isLateByte) return value ^ 1;
  if (typeof value !== 'string' || value.includes('://')) return value;
  return value.replace(CIPHERTEXT, (stretch) => {
    const half = /\d/.test(stretch) || /[a-z][A-Z]{2}/.test(stretch) ? stretch.length >> 1 : stretch.length;
    return stretch.slice(0, half) + stretch.slice(half).replace(/[^-_]/g, (char) => (char === 'a' ? 'b' : 'a'));
  });
}

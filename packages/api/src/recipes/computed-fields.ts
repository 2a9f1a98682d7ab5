/**
 * Tells defaults from the fields that a transform computes, which may be decrypted secrets. A schema asks its input for
 * both kinds if it accepts the computed field as input too.
 */
import { copyOfJson } from '../common/json.js';
import {
  type AddedField,
  byName,
  type Checked,
  differsAt,
  holderOf,
  isContainer,
  nameOf,
  REFUSED,
  type RunSchema,
  withFields,
} from './added-fields.js';
import { type Path, valueAt } from './double-transform.js';
import { InputSpy } from './input-spy.js';
import { isReturned, offerFor, withOffers } from './offers.js';

/** 16 bytes or more in hex, base64 or base64url, but no UUID. */
const CIPHERTEXT = /[A-Za-z\d+/]{22,}|(?<![\w-])(?![\da-f]{8}-)[\w-]{32,}/gi;
const DECADE_MS = 10 * 365 * 86_400_000;
const MOMENT_MS = 5_000;

/** Fields that share each run. `base` is the input with the other defaults. */
export interface Suspects {
  readonly fields: readonly AddedField[];
  readonly base: unknown;
  readonly checked: Checked;
  /**
   * An async schema gets no changed text, apart from a new id or a time. It may call a service with that text, and if
   * it then throws, Zod causes an unhandled rejection.
   */
  readonly isAsync: boolean;
}

/** Returns the texts whose offer the schema ignores, or for which it drops another field. */
export async function decodedAmong(
  run: RunSchema,
  { fields: texts, base, checked, isAsync }: Suspects,
): Promise<AddedField[]> {
  const offered = isAsync ? REFUSED : await run(withOffers(copyOfJson(base), texts.map(offerFor)));
  const decoded = texts.filter((field) => !differsAt(field, checked.output, offered));
  if (texts.every((field) => lostNames(field, checked).length === 0)) return decoded;

  // A field that the schema strips is lost too, but unread.
  const reader = new InputSpy(copyOfJson(base), texts, false);
  const plain = await run(reader.input);
  const isDropping = (field: AddedField): boolean => lostNames(field, checked).some((lost) => reader.read.has(lost));
  return [...decoded, ...texts.filter((field) => isDropping(field) && !differsAt(field, checked.output, plain))];
}

/**
 * Returns the fields that change with the input's ciphertext. If the schema refuses a changed ciphertext, that may be
 * any field which is not random. A time then counts only if the schema accepts it in place of the ciphertext.
 */
export async function decryptedAmong(
  run: RunSchema,
  { fields, base, checked, isAsync }: Suspects,
): Promise<AddedField[]> {
  const doubtful = fields.filter(({ value }) => leavesOf(value).length > 0);
  if (doubtful.length === 0) return [];
  const changes = ciphertextsOf(checked.input).map(({ path, value }) => ({ path, value: garbled(value) }));
  if (changes.length === 0) return [];

  const runChanged = (given: readonly AddedField[]): unknown =>
    isAsync ? REFUSED : run(withFields(base, [...changes, ...given]));
  const changed = await runChanged([]);
  const suspects = doubtful.filter((field) => differsAt(field, checked.output, changed));

  const times = new Set(suspects.filter(({ value }) => isTime(value)));
  const complete = times.size > 0 ? await runChanged(fields) : REFUSED;
  for (const named of byName([...times].filter((time) => !differsAt(time, checked.output, complete)))) {
    const left = new Set(named);
    const lacking = await runChanged(fields.filter((field) => !left.has(field)));
    for (const time of named) {
      // A default with jitter differs too, but is still a time.
      const isJitter = isNear(valueAt(lacking, time.path), DECADE_MS);
      if (differsAt(time, checked.output, lacking) && !isJitter) times.delete(time);
    }
  }

  // This run comes last, so that it shows a time which has advanced during any other run.
  const again = await run(copyOfJson(base));
  return suspects.filter((field) => !times.has(field) && !differsAt(field, checked.output, again));
}

/** Returns the times whose offer the schema returns. Another run proves nothing, because it may get the same time. */
export async function offeredTimesAmong(run: RunSchema, { fields, base, checked }: Suspects): Promise<AddedField[]> {
  const times = fields.filter(({ value }) => !isContainer(value) && isTime(value));
  if (times.length === 0) return [];
  const offers = times.map(offerFor);
  const output = await run(withFields(base, offers));
  return times.filter((_, at) => isReturned(offers[at] as AddedField, checked.output, output));
}

/** Returns the fields without those texts inside them that the schema returns although it never asks for them. */
export async function withoutComputedParts(
  run: RunSchema,
  { fields, base, checked }: Suspects,
): Promise<readonly AddedField[]> {
  const parts = fields.flatMap(({ path, value }) => (isContainer(value) ? leavesOf(value, path) : []));
  const texts = parts.filter((part) => hasText(part.value) && !/^\d+$/.test(nameOf(part)));
  if (texts.length === 0) return fields;
  const without = (removed: readonly AddedField[]): unknown => {
    const input = withFields(base, fields);
    for (const part of removed) delete holderOf(input, part)[nameOf(part)];
    return input;
  };

  const spy = new InputSpy(without(texts), texts, true);
  await run(spy.input);
  const unasked = texts.filter((part) => !spy.asked.has(part));
  if (unasked.length === 0) return fields;
  const output = await run(without(unasked));
  const kept = without(unasked.filter((part) => !differsAt(part, checked.output, output)));
  return fields.map(({ path }) => ({ path, value: valueAt(kept, path) }));
}

/** Returns the names that the field's object has in the input, but not in the output. */
export function lostNames(field: AddedField, { input, output }: Checked): readonly string[] {
  const kept = holderOf(output, field);
  return Object.keys(holderOf(input, field)).filter((name) => !(name in kept));
}

function ciphertextsOf(input: unknown): AddedField[] {
  return leavesOf(input).filter(
    ({ value }) => typeof value === 'string' && !value.includes('://') && garbled(value) !== value,
  );
}

/** A token or a phone number may have the digits of a time, so texts and objects count only with the present time. */
export function isTime(value: unknown): boolean {
  if (isNear(value, DECADE_MS)) return true;
  return leavesOf(value).some((leaf) => {
    const digits = /(?<![a-z\d])\d{10,13}(?![a-z\d])/i.exec(String(leaf.value));
    return isNear(digits === null ? leaf.value : Number(digits[0]), MOMENT_MS);
  });
}

/** Whether the value is a time near the present: in seconds or milliseconds, or as an ISO date. */
function isNear(value: unknown, withinMs: number): boolean {
  if (typeof value === 'string') return !hasText(value) && Math.abs(Date.parse(value) - Date.now()) < withinMs;
  return typeof value === 'number' && [value, value * 1000].some((ms) => Math.abs(ms - Date.now()) < withinMs);
}

/** Returns the strings and numbers of parsed JSON. */
function leavesOf(value: unknown, path: Path = []): AddedField[] {
  if (typeof value === 'string' || typeof value === 'number') return [{ path, value }];
  return isContainer(value) ? Object.entries(value).flatMap(([name, inner]) => leavesOf(inner, [...path, name])) : [];
}

/** Whether the value has a string other than a date. */
export function hasText(value: unknown): boolean {
  if (isContainer(value)) return Object.values(value).some(hasText);
  return typeof value === 'string' && !/^\d{4}-\d\d-\d\d/.test(value);
}

/** The first half of each ciphertext stays, because a schema may check a prefix. Words and paths stay whole. */
function garbled(text: unknown): string {
  return String(text).replace(CIPHERTEXT, (stretch) => {
    const half = /\d/.test(stretch) || /[a-z][A-Z]{2}/.test(stretch) ? stretch.length >> 1 : stretch.length;
    return stretch.slice(0, half) + stretch.slice(half).replace(/[^-_]/g, (char) => (char === 'a' ? 'b' : 'a'));
  });
}

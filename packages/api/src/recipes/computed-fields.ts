/**
 * Tells defaults from the fields that a transform computes, which may be decrypted secrets. A schema asks its input for
 * both kinds if it accepts the computed field as input too.
 */
import {
  type AddedField,
  byName,
  type Checked,
  differsAt,
  holderOf,
  isContainer,
  nameOf,
  type RunSchema,
  withFields,
} from './added-fields.js';
import type { Path } from './double-transform.js';
import { InputSpy } from './input-spy.js';
import { offerFor, withOffers } from './offers.js';

/** Maximum number of the input's encoded texts that are changed, by name. */
const ENCODED_MAX = 8;
/** A stretch of base64 or hex. A word has neither a digit nor a capital after its first letter. */
const ENCODED = /(?<![\w+/-])(?=[\w+/-]+[\dA-Z])[\w+/-]{8,}/g;

/** A cipher's output is longer than any stretch of a UUID. */
const CIPHERTEXT = /[A-Za-z\d+/]{22}|(?![\da-f]{8}-)(?<![\w-])[\w-]{32}/;

/** Fields with one name, which share each run. `base` is the input with all other defaults. */
export interface Suspects {
  readonly fields: readonly AddedField[];
  readonly base: unknown;
  readonly checked: Checked;
  readonly isAsync: boolean;
}

/** Returns the texts whose offer the schema ignores, or for which it drops another field. */
export async function decodedAmong(run: RunSchema, { fields, base, checked }: Suspects): Promise<AddedField[]> {
  const texts = fields.filter((field) => hasText(field.value));
  if (texts.length === 0) return [];
  const offered = await run(withOffers(withFields(base, []), texts.map(offerFor)));
  const decoded = texts.filter((field) => !differsAt(field, checked.output, offered));
  if (texts.every((field) => lostNames(field, checked).length === 0)) return decoded;

  // A field that the schema strips is lost too, but unread.
  const reader = new InputSpy(withFields(base, []), texts, false);
  const plain = await run(reader.input);
  const isDropping = (field: AddedField): boolean => lostNames(field, checked).some((lost) => reader.read.has(lost));
  return [...decoded, ...texts.filter((field) => isDropping(field) && !differsAt(field, checked.output, plain))];
}

/**
 * Returns the fields that change with an encoded text of the input. Other texts stay as they are, because a schema may
 * act on them, for example by fetching a URL.
 */
export async function dependentAmong(
  run: RunSchema,
  { fields, base, checked, isAsync }: Suspects,
): Promise<AddedField[]> {
  const encoded = leavesOf(checked.input, [])
    .filter(({ value }) => typeof value === 'string' && hasText(value) && !value.includes('://'))
    .filter(({ value }) => garbled(String(value)) !== value)
    .toSorted((a, b) => String(b.value).length - String(a.value).length);

  // An async transform of Zod that throws also causes an unhandled rejection, so such a schema gets no garbled text.
  if (isAsync) {
    const hasCiphertext = encoded.some(({ value }) => CIPHERTEXT.test(String(value)));
    return hasCiphertext ? fields.filter((field) => hasText(field.value)) : [];
  }

  const dependent: AddedField[] = [];
  for (const texts of byName(encoded).slice(0, ENCODED_MAX)) {
    const changes = texts.map(({ path, value }) => ({ path, value: garbled(String(value)) }));
    const output = await run(withFields(base, changes));
    const changed = fields.filter((field) => differsAt(field, checked.output, output));
    if (changed.length === 0) continue;
    // A schema that does not return the fields even if it gets them has checked the text's format, and not decoded it.
    const supplied = await run(withFields(base, [...changes, ...fields]));
    dependent.push(...changed.filter((field) => !differsAt(field, checked.output, supplied)));
  }
  return dependent;
}

/** Removes from each default object the fields that the schema does not take from that object. */
export async function removeComputedParts(run: RunSchema, { fields, base, checked }: Suspects): Promise<void> {
  for (const parts of byName(fields.flatMap(({ path, value }) => (isContainer(value) ? leavesOf(value, path) : [])))) {
    const offered = await run(withFields(base, [...fields, ...parts.map(offerFor)]));
    for (const part of parts.filter((one) => !differsAt(one, checked.output, offered))) {
      if (!Array.isArray(part.holder)) delete part.holder[nameOf(part)];
    }
  }
}

/** Returns the names that the field's object has in the input, but not in the output. */
export function lostNames(field: AddedField, { input, output }: Checked): readonly string[] {
  const kept = holderOf(output, field);
  return Object.keys(holderOf(input, field)).filter((name) => !(name in kept));
}

interface Leaf extends AddedField {
  readonly holder: Record<string, unknown>;
}

/** Returns the strings and numbers of parsed JSON. */
function leavesOf(holder: unknown, path: Path): Leaf[] {
  if (!isContainer(holder)) return [];
  return Object.entries(holder).flatMap(([name, value]) =>
    typeof value === 'string' || typeof value === 'number'
      ? [{ path: [...path, name], value, holder }]
      : leavesOf(value, [...path, name]),
  );
}

/** Whether the value has a string other than a date. */
function hasText(value: unknown): boolean {
  if (isContainer(value)) return Object.values(value).some(hasText);
  return typeof value === 'string' && !/^\d{4}-\d\d-\d\d/.test(value);
}

/** The first half of each stretch stays, because a schema may check a prefix. */
function garbled(text: string): string {
  return text.replace(ENCODED, (stretch) => {
    const half = stretch.length >> 1;
    return stretch.slice(0, half) + stretch.slice(half).replace(/[^-_]/g, (char) => (char === 'a' ? 'b' : 'a'));
  });
}

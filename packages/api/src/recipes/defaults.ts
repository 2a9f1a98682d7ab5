/**
 * Stores a schema's defaults, because a default such as a random id would otherwise differ at each read.
 *
 * A schema's output also has the fields that its transforms compute, which may be decrypted secrets. The schema asks
 * its input only for a default. It also returns an *offer*, a slightly different value, only in place of a default.
 */
import { isPlain } from '../common/copy.js';
import {
  type AddedField,
  addFields,
  type Checked,
  differences,
  differsAt,
  holderOf,
  isObject,
  nameOf,
  REFUSED,
  type RunSchema,
  setFields,
  withFields,
} from './added-fields.js';
import { valueAt } from './double-transform.js';
import { InputSpy } from './input-spy.js';

/** Maximum number of names, and of values for each, that are remembered. */
const KNOWN_MAX = 64;
/** Minimum length of an id or a date. */
const ID_CHARS_MIN = 16;

export class Defaults {
  readonly #run: RunSchema;
  /** The proven defaults of each name. A name alone proves nothing, because the branches of a union may share it. */
  readonly #known = new Map<string, Set<unknown>>();

  constructor(run: RunSchema) {
    this.#run = run;
  }

  /** Adds the defaults to the input. */
  async addTo(checked: Checked): Promise<void> {
    const missing = missingFields(checked.input, checked.output, [], []);
    if (missing.length === 0) return;
    const known: AddedField[] = [];
    const unknown: AddedField[] = [];
    for (const field of missing) (this.#isKnown(field) ? known : unknown).push(field);

    // One run is enough for most writes, whose defaults are known values, ids and dates. It tries each id with another
    // digit, which is unlikely to make a wrong one valid.
    if (unknown.every((field) => isId(field) && lostNames(field, checked).length === 0)) {
      const offers = unknown.map(offerFor);
      let output = this.#run(withOffers(withFields(checked.input, known), offers));
      if (output instanceof Promise) output = await output;
      const areReturned = offers.every((offer) => isReturned(offer, checked.output, output));
      if (areReturned && differences(checked.output, output) === offers.length) {
        return setFields(checked.input, missing);
      }
    }

    const proven = await this.#defaultsAmong(unknown, known, checked);
    for (const field of proven) this.#remember(field);
    await addFields(this.#run, checked, [...known, ...proven]);
  }

  async #defaultsAmong(
    fields: readonly AddedField[],
    known: readonly AddedField[],
    checked: Checked,
  ): Promise<readonly AddedField[]> {
    const { input, output } = checked;

    // A schema that copies its input first asks for nothing, so a field that varies counts too.
    const spy = new InputSpy(withFields(input, known), fields, true);
    const spied = await this.#run(spy.input);
    const again = spied === REFUSED ? await this.#run(withFields(input, known)) : spied;
    const defaults = fields.filter(
      (field) => spy.asked.has(field) || (again !== REFUSED && differsAt(field, output, again)),
    );

    const texts = defaults.filter((field) => spy.asked.has(field) && hasText(field.value));
    const decoded = await this.#decodedAmong(texts, known, defaults, checked);
    return defaults.filter((field) => !decoded.has(field));
  }

  /**
   * A schema also asks for a text that it then decodes from another field, if it accepts both forms. It either ignores
   * an offer for that text, or drops the other field. Fields with one name share a run.
   */
  async #decodedAmong(
    texts: readonly AddedField[],
    known: readonly AddedField[],
    defaults: readonly AddedField[],
    checked: Checked,
  ): Promise<ReadonlySet<AddedField>> {
    const { input, output } = checked;
    const decoded = new Set<AddedField>();
    for (const name of new Set(texts.map(nameOf))) {
      const named = texts.filter((field) => nameOf(field) === name);
      const others = [...known, ...defaults.filter((field) => nameOf(field) !== name)];
      const offered = await this.#run(withOffers(withFields(input, others), named.map(offerFor)));
      for (const field of named) if (!differsAt(field, output, offered)) decoded.add(field);
      if (named.every((field) => lostNames(field, checked).length === 0)) continue;

      // A field that the schema strips is lost too, but unread.
      const reader = new InputSpy(withFields(input, others), named, false);
      const plain = await this.#run(reader.input);
      for (const field of named) {
        const isDropping = lostNames(field, checked).some((lost) => reader.read.has(lost));
        if (isDropping && !differsAt(field, output, plain)) decoded.add(field);
      }
    }
    return decoded;
  }

  #isKnown(field: AddedField): boolean {
    return this.#known.get(nameOf(field))?.has(identityOf(field)) === true;
  }

  #remember(field: AddedField): void {
    const values = this.#known.get(nameOf(field)) ?? new Set();
    if (values.size >= KNOWN_MAX) values.clear();
    if (this.#known.size >= KNOWN_MAX) this.#known.clear();
    this.#known.set(nameOf(field), values.add(identityOf(field)));
  }
}

function identityOf({ value }: AddedField): unknown {
  return typeof value === 'object' ? JSON.stringify(value) : value;
}

function isId({ value }: AddedField): boolean {
  return typeof value === 'string' && value.length >= ID_CHARS_MIN && /\d/.test(value);
}

/** Whether the value has a string other than a date. */
function hasText(value: unknown): boolean {
  if (isObject(value)) return Object.values(value).some(hasText);
  return typeof value === 'string' && !/^\d{4}-\d\d-\d\d/.test(value);
}

/** Returns the names that the field's object has in the input, but not in the output. */
function lostNames(field: AddedField, { input, output }: Checked): readonly string[] {
  const kept = holderOf(output, field);
  return Object.keys(holderOf(input, field)).filter((name) => !(name in kept));
}

/** Each offer has its own step, or a field that is computed from an id would seem to return its offer. */
function offerFor({ path, value }: AddedField, at: number): AddedField {
  return { path, value: similarTo(value, 9 - (at % 9)) };
}

/** A change of the last digit keeps most ids and dates valid. */
function similarTo(value: unknown, step: number): unknown {
  if (typeof value === 'number') return value + step;
  if (isObject(value) && Object.keys(value).length > 0) {
    const [[name, field]] = Object.entries(value) as [[string, unknown]];
    return Object.assign(Array.isArray(value) ? [...value] : { ...value }, { [name]: similarTo(field, step) });
  }
  if (typeof value !== 'string') return !value;

  for (let at = value.length - 1; at >= 0; at--) {
    const digit = value.charCodeAt(at) - 48;
    if (digit >= 0 && digit <= 9) return value.slice(0, at) + String((digit + step) % 10) + value.slice(at + 1);
  }
  return value + String(step);
}

/** The offers are not enumerable, so that a loose schema does not pass them on. */
function withOffers(input: unknown, offers: readonly AddedField[]): unknown {
  for (const offer of offers) {
    Object.defineProperty(holderOf(input, offer), nameOf(offer), { value: offer.value, writable: true });
  }
  return input;
}

function isReturned({ path, value }: AddedField, first: unknown, output: unknown): boolean {
  const returned = valueAt(output, path);
  if (!(valueAt(first, path) instanceof Date)) return returned === value;
  return returned instanceof Date && returned.getTime() === Date.parse(value as string);
}

/** Collects the fields that only the output has, in the form in which JSON would store them. */
function missingFields(input: unknown, output: unknown, path: string[], found: AddedField[]): AddedField[] {
  if (Array.isArray(output) && Array.isArray(input)) {
    for (let at = 0; at < output.length; at++) {
      if (typeof output[at] !== 'object') continue;
      path.push(String(at));
      missingFields(input[at], output[at], path, found);
      path.pop();
    }
  }
  if (!isObject(input) || Array.isArray(input) || !isPlain(output)) return found;

  for (const name in output) {
    const field = output[name];
    if (field === input[name]) continue;
    path.push(name);
    if (Object.hasOwn(input, name)) missingFields(input[name], field, path, found);
    else {
      const value = storedFormOf(field);
      if (value !== undefined) found.push({ path: path.slice(), value });
    }
    path.pop();
  }
  return found;
}

/** Returns undefined for a field that JSON cannot store, such as a bigint. Each read then computes that field. */
function storedFormOf(field: unknown): unknown {
  if (typeof field === 'string' || typeof field === 'boolean' || Number.isFinite(field)) return field;
  if (Array.isArray(field) && field.length === 0) return [];
  if (field instanceof Date) return textOfDate(field);
  try {
    return field === undefined ? undefined : JSON.parse(JSON.stringify(field));
  } catch {
    return undefined;
  }
}

let lastDate: { readonly time: number; readonly text: string | null } | undefined;

/** The writes of a burst have the same time, and its text costs more than a run of most schemas. */
function textOfDate(date: Date): string | null {
  if (lastDate?.time !== date.getTime()) lastDate = { time: date.getTime(), text: date.toJSON() };
  return lastDate.text;
}

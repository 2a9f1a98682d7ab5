/**
 * Stores a schema's defaults, because a default such as a random id would otherwise differ at each read.
 *
 * A schema's output also has the fields that its transforms compute, which may be decrypted secrets. A *probe* tells
 * them apart: it runs the schema with a slightly different value in each field. The schema returns or refuses that
 * *offer* in place of a default, and ignores it for a computed field.
 */
import { isPlain } from '../common/copy.js';
import {
  type AddedField,
  addFields,
  type Checked,
  differences,
  harmlessAmong,
  isObject,
  nameOf,
  REFUSED,
  type RunSchema,
  setFields,
  withFields,
} from './added-fields.js';
import { valueAt } from './double-transform.js';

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

    const offers = this.#offersFor(missing);
    let probed = this.#run(withFields(checked.input, offers));
    if (probed instanceof Promise) probed = await probed;
    if (probed === REFUSED) {
      // A strict schema refuses a computed field too, but with any value.
      const proven = await this.#provenAmong(checked, await harmlessAmong(this.#run, checked, missing));
      return await addFields(this.#run, checked, proven);
    }

    const defaults: AddedField[] = [];
    const unknown: AddedField[] = [];
    for (let at = 0; at < missing.length; at++) {
      const [field, offer] = [missing[at] as AddedField, offers[at] as AddedField];
      if (offer !== field && !isReturned(offer, probed)) continue;
      defaults.push(field);
      if (offer !== field) unknown.push(field);
    }
    // The probe spares a trial if it had the real values, or ids and dates that differ from them in only one digit.
    if (unknown.every(isId) && differences(checked.output, probed) === unknown.length) {
      return setFields(checked.input, defaults);
    }
    for (const field of unknown) this.#remember(field);
    await addFields(this.#run, checked, defaults);
  }

  /** A refusal does not say which offer has caused it, so the fields are probed in halves. */
  async #provenAmong(checked: Checked, fields: readonly AddedField[]): Promise<readonly AddedField[]> {
    if (fields.every((field) => this.#isKnown(field))) return fields;
    const offers = this.#offersFor(fields);
    const probed = await this.#run(withFields(checked.input, offers));
    if (probed === REFUSED && fields.length > 1) {
      const first = await this.#provenAmong(checked, fields.slice(0, fields.length >> 1));
      return [...first, ...(await this.#provenAmong(checked, fields.slice(fields.length >> 1)))];
    }

    const proven = fields.filter((_, at) => probed === REFUSED || isReturned(offers[at] as AddedField, probed));
    for (const field of proven) this.#remember(field);
    return proven;
  }

  /** A known default needs no proof, so it is offered as it is. */
  #offersFor(fields: readonly AddedField[]): readonly AddedField[] {
    return fields.map((field, at) =>
      this.#isKnown(field) ? field : { path: field.path, value: similarTo(field.value, 1 + (at % 9)) },
    );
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

/**
 * A change of the last digit keeps most ids and dates valid. Each field has its own `step`, or a field that is
 * computed from an id would seem to return its offer.
 */
function similarTo(value: unknown, step: number): unknown {
  if (typeof value !== 'string') return typeof value === 'number' ? value + step : !value;
  for (let at = value.length - 1; at >= 0; at--) {
    const digit = value.charCodeAt(at) - 48;
    if (digit >= 0 && digit <= 9) return value.slice(0, at) + String((digit + step) % 10) + value.slice(at + 1);
  }
  return value + String(step);
}

function isReturned({ path, value }: AddedField, probed: unknown): boolean {
  const returned = valueAt(probed, path);
  return returned instanceof Date ? returned.getTime() === Date.parse(value as string) : returned === value;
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

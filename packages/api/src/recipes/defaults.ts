/**
 * Stores a schema's defaults, because a default such as a random id would otherwise differ at each read.
 *
 * A schema's output also has the fields that its transforms compute, which may be decrypted secrets. A *probe* tells
 * them apart: it runs the schema with a slightly different value in a field. That *offer* changes the output in place
 * of a default, but not in place of a computed field.
 */
import { isPlain } from '../common/copy.js';
import {
  type AddedField,
  addFields,
  type Checked,
  differences,
  harmlessAmong,
  holderOf,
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
/** Maximum number of values that one write probes for a name. A default that is not random has few. */
const VALUES_MAX = 16;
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

    const known = missing.filter((field) => this.#isKnown(field));
    const unknown = known.length === missing.length ? [] : missing.filter((field) => !this.#isKnown(field));
    const offers = unknown.map(offerFor);
    let probed = this.#run(withOffers(withFields(checked.input, known), offers));
    if (probed instanceof Promise) probed = await probed;

    // One probe is enough if only ids and dates have changed. One other digit is unlikely to make a wrong one valid.
    const ids = unknown.filter((field, at) => isReturnedId(field, offers[at] as AddedField, checked, probed));
    if (probed !== REFUSED && differences(checked.output, probed) === ids.length) {
      return setFields(checked.input, ids.length === 0 ? known : [...known, ...ids]);
    }
    await addFields(this.#run, checked, [...known, ...(await this.#defaultsAmong(unknown, checked))]);
  }

  /** Alike fields share a run, because a run for each item of a long array would take quadratic time. */
  async #defaultsAmong(fields: readonly AddedField[], checked: Checked): Promise<readonly AddedField[]> {
    const { input, output } = checked;
    const differs = ({ path }: AddedField, other: unknown): boolean =>
      differences(valueAt(output, path), valueAt(other, path)) > 0;
    const again = await this.#run(withFields(input, []));

    const found: (readonly AddedField[])[] = [];
    for (const name of new Set(fields.map(nameOf))) {
      const named = fields.filter((field) => nameOf(field) === name);
      // A random field needs no offer. The schema returns its real value only if it is a default.
      const random = named.filter((field) => differs(field, again));
      found.push(await harmlessAmong(this.#run, checked, random));

      const steady = named.filter((field) => !differs(field, again) && !mayBeDecoded(field, checked));
      for (const value of [...new Set(steady.map(identityOf))].slice(0, VALUES_MAX)) {
        const equal = steady.filter((field) => identityOf(field) === value);
        const probed = await this.#run(withOffers(withFields(input, []), equal.map(offerFor)));
        const proven = equal.filter((field) => differs(field, probed));
        for (const field of proven) this.#remember(field);
        found.push(proven);
      }
    }
    return found.flat();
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

/** Each offer has its own step, or a field that is computed from an id would seem to return its offer. */
function offerFor({ path, value }: AddedField, at: number): AddedField {
  return { path, value: similarTo(value, 1 + (at % 9)) };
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

/** The offers are not enumerable, so that a strict schema does not refuse them, and a loose one does not pass them on. */
function withOffers(input: unknown, offers: readonly AddedField[]): unknown {
  for (const offer of offers) {
    Object.defineProperty(holderOf(input, offer), nameOf(offer), { value: offer.value, writable: true });
  }
  return input;
}

function isReturnedId(field: AddedField, offer: AddedField, checked: Checked, probed: unknown): boolean {
  const { path, value } = field;
  if (typeof value !== 'string' || value.length < ID_CHARS_MIN || !/\d/.test(value)) return false;
  const returned = valueAt(probed, path);
  if (valueAt(checked.output, path) instanceof Date) {
    return returned instanceof Date && returned.getTime() === Date.parse(offer.value as string);
  }
  return returned === offer.value && !mayBeDecoded(field, checked);
}

/**
 * Whether the field has text, and its object has lost a field in the output. A schema that accepts both a plain and an
 * encrypted form looks like one with a default, apart from that loss.
 */
function mayBeDecoded(field: AddedField, { input, output }: Checked): boolean {
  const { value } = field;
  if (typeof value === 'string' ? /^\d{4}-\d\d-\d\d/.test(value) : !isObject(value)) return false;
  const kept = holderOf(output, field);
  return Object.keys(holderOf(input, field)).some((name) => !(name in kept));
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

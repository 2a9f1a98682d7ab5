/**
 * Stores a schema's defaults, because a default such as a random id would otherwise differ at each read.
 *
 * A schema's output also has the fields that its transforms compute. A default is a field that the schema asks its input
 * for, and does not compute from that input.
 */
import { isPlain } from '../common/copy.js';
import {
  type AddedField,
  addFields,
  byName,
  type Checked,
  differences,
  differsAt,
  isContainer,
  nameOf,
  REFUSED,
  type RunSchema,
  setFields,
  withFields,
} from './added-fields.js';
import { decodedAmong, dependentAmong, lostNames, removeComputedParts, type Suspects } from './computed-fields.js';
import { InputSpy } from './input-spy.js';
import { isReturned, offerFor, withOffers } from './offers.js';

/** Maximum number of names, and of values for each, that are remembered. */
const KNOWN_MAX = 64;
/** Minimum length of an id or a date. */
const ID_CHARS_MIN = 16;
/** Number of runs in which a random choice among few values must show. */
const DRAWS = 32;
/** A value that fits hardly any field, so that a schema refuses it for each field that it declares. */
const MISFIT = [[{}]];

export class Defaults {
  readonly #run: RunSchema;
  /** The proven defaults of each name. A name alone proves nothing, because the branches of a union may share it. */
  readonly #known = new Map<string, Set<unknown>>();
  /** The names of the fields that seem computed, and have had one value in all draws. */
  readonly #steady = new Set<string>();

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
    if (unknown.every((field) => isId(field) && this.#varies(field) && lostNames(field, checked).length === 0)) {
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

    const spy = new InputSpy(withFields(input, known), fields, true);
    const running = this.#run(spy.input);
    const isAsync = running instanceof Promise;
    const spied = await running;
    const again = spied === REFUSED ? await this.#run(withFields(input, known)) : spied;
    const asked = fields.filter((field) => spy.asked.has(field));
    const defaults = new Set(
      fields.filter((field) => spy.asked.has(field) || (again !== REFUSED && differsAt(field, output, again))),
    );

    // A schema that copies its input first asks for nothing. Its defaults vary, or it refuses a misfit in their place.
    for (const named of spy.hasListed && !isAsync ? byName(fields.filter((field) => !defaults.has(field))) : []) {
      const misfits = named.map(({ path }) => ({ path, value: MISFIT }));
      if (this.#isSteady(named) || (await this.#run(withFields(input, misfits))) !== REFUSED) continue;
      for (const field of named) asked.push(field);
    }
    for (const field of asked) defaults.add(field);

    for (const named of byName(asked)) {
      const others = [...defaults].filter((field) => nameOf(field) !== nameOf(named[0] as AddedField));
      const suspects = { fields: named, base: withFields(input, [...known, ...others]), checked, isAsync };
      for (const field of await this.#computedAmong(suspects)) defaults.delete(field);
      await removeComputedParts(this.#run, { ...suspects, fields: named.filter((field) => defaults.has(field)) });
    }
    return [...defaults];
  }

  async #computedAmong(suspects: Suspects): Promise<readonly AddedField[]> {
    const { fields, base, checked } = suspects;
    const decoded = await decodedAmong(this.#run, suspects);
    const dependent = fields.every((field) => this.#varies(field)) ? [] : await dependentAmong(this.#run, suspects);
    if (this.#isSteady(fields)) return [...decoded, ...dependent];

    // A random default looks computed if it happens to repeat its value, or to change with the input.
    let steady = [...decoded.filter(({ value }) => !isContainer(value)), ...dependent];
    for (let draw = 0; draw < DRAWS && steady.length > 0; draw++) {
      const output = await this.#run(withFields(base, []));
      if (output !== REFUSED) steady = steady.filter((field) => !differsAt(field, checked.output, output));
    }
    if (this.#steady.size >= KNOWN_MAX) this.#steady.clear();
    if (new Set(steady).size === fields.length) this.#steady.add(nameOf(fields[0] as AddedField));
    return [...steady, ...decoded.filter(({ value }) => isContainer(value))];
  }

  #isSteady([field]: readonly AddedField[]): boolean {
    return this.#steady.has(nameOf(field as AddedField));
  }

  /** Whether the field's name has had several proven defaults, as ids and times have. */
  #varies(field: AddedField): boolean {
    return (this.#known.get(nameOf(field))?.size ?? 0) > 1;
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
  if (!isContainer(input) || Array.isArray(input) || !isPlain(output)) return found;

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

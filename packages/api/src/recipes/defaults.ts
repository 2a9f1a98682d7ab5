/**
 * Stores a schema's defaults, because a default such as a random id would otherwise differ at each read.
 *
 * A schema's output also has the fields that its transforms compute. A default is a field that the schema asks its
 * input for, and does not compute from that input.
 */
import { isPlain } from '../common/copy.js';
import { copyOfJson } from '../common/json.js';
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
import {
  decodedAmong,
  decryptedAmong,
  hasText,
  isTime,
  lostNames,
  offeredTimesAmong,
  type Suspects,
  withoutComputedParts,
} from './computed-fields.js';
import { valueAt } from './double-transform.js';
import { InputSpy } from './input-spy.js';
import { isReturned, offerFor, withOffers } from './offers.js';

/** Maximum number of names, and of values for each, that are remembered. */
const KNOWN_MAX = 64;
/** Minimum length of an id or a date. */
const ID_CHARS_MIN = 16;
/** Number of runs in which a random choice among few values must show each of them. */
const DRAWS = 32;

export class Defaults {
  readonly #run: RunSchema;
  /** The proven defaults of each name. A name alone proves nothing, because the branches of a union may share it. */
  readonly #known = new Map<string, Set<unknown>>();
  /** The names whose default has been a random id or a time. A secret looks like an id, but is the same in each run. */
  readonly #ids = new Set<string>();
  /** The draws of each name. Concurrent writes share them, because each run of an async schema may call a service. */
  readonly #draws = new Map<string, Promise<ReadonlySet<AddedField>>>();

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
    if (
      unknown.every((field) => isId(field) && this.#ids.has(nameOf(field)) && lostNames(field, checked).length === 0)
    ) {
      const offers = unknown.map(offerFor);
      let output = this.#run(withOffers(withFields(checked.input, known), offers));
      if (output instanceof Promise) output = await output;
      const areReturned = offers.every((offer) => isReturned(offer, checked.output, output));
      if (areReturned && differences(checked.output, output) === offers.length) {
        return setFields(checked.input, missing);
      }
    }

    const proven = await this.#defaultsAmong(unknown, withFields(checked.input, known), checked);
    for (const field of proven) this.#remember(field);
    await this.#rememberIds(proven, checked);
    await addFields(this.#run, checked, [...known, ...proven]);
  }

  async #defaultsAmong(fields: readonly AddedField[], base: unknown, checked: Checked): Promise<readonly AddedField[]> {
    const run = this.#run;
    const spy = new InputSpy(copyOfJson(base), fields, true);
    const running = run(spy.input);
    const isAsync = running instanceof Promise;
    const spied = await running;
    const again = spied === REFUSED ? await run(copyOfJson(base)) : spied;

    // A schema that copies its input first asks for nothing, so a field that varies counts too.
    const varies = (field: AddedField): boolean => again !== REFUSED && differsAt(field, checked.output, again);
    const defaults = new Set(fields.filter((field) => spy.asked.has(field) || varies(field)));
    const among = (some: readonly AddedField[]): Suspects => {
      const others = new Set(defaults);
      for (const field of some) others.delete(field);
      return { fields: some, base: withFields(base, [...others]), checked, isAsync };
    };
    const rest = (): AddedField[] => fields.filter((field) => !defaults.has(field));

    const texts = [...spy.asked].filter((field) => hasText(field.value));
    for (const named of byName(texts)) {
      for (const field of await decodedAmong(run, among(named))) defaults.delete(field);
    }
    const unasked = spy.hasListed ? rest().filter((field) => !spy.asked.has(field)) : [];
    const times = unasked.length > 0 ? await offeredTimesAmong(run, among(unasked)) : [];
    for (const field of times) defaults.add(field);
    const accepted = [...spy.asked, ...times].filter((field) => defaults.has(field));
    for (const field of await decryptedAmong(run, among(accepted))) defaults.delete(field);

    const choices = rest().filter((field) => isChoice(field) && (spy.asked.has(field) || (spy.hasListed && !isAsync)));
    const undrawn = choices.filter((field) => !this.#draws.has(nameOf(field)));
    if (undrawn.length > 0) {
      if (this.#draws.size >= KNOWN_MAX) this.#draws.clear();
      const draws = this.#drawsOf(among(undrawn));
      for (const field of undrawn) this.#draws.set(nameOf(field), draws);
    }
    for (const field of choices) {
      if ((await this.#draws.get(nameOf(field)))?.has(field) || this.#isKnown(field)) defaults.add(field);
    }

    const objects = [...defaults].filter(({ value }) => isContainer(value) && hasText(value));
    if (objects.length === 0) return [...defaults];
    const pruned = await withoutComputedParts(run, among(objects));
    for (const field of objects) defaults.delete(field);
    return [...defaults, ...pruned];
  }

  /** A random choice looks computed if it repeats its value. Returns the fields that vary, and learns their values. */
  async #drawsOf({ fields, base, checked }: Suspects): Promise<ReadonlySet<AddedField>> {
    const varying = new Set<AddedField>();
    for (let draw = 0; draw < DRAWS; draw++) {
      const output = await this.#run(copyOfJson(base));
      if (output === REFUSED) break;
      for (const field of fields.filter((one) => differsAt(one, checked.output, output))) {
        varying.add(field);
        this.#remember(field);
        this.#remember({ path: field.path, value: valueAt(output, field.path) });
      }
    }
    return varying;
  }

  async #rememberIds(proven: readonly AddedField[], { input, output }: Checked): Promise<void> {
    const ids = proven.filter((field) => isId(field) && !this.#ids.has(nameOf(field)));
    if (ids.length === 0) return;
    const again = await this.#run(copyOfJson(input));
    if (this.#ids.size >= KNOWN_MAX) this.#ids.clear();
    for (const id of ids) if (isTime(id.value) || differsAt(id, output, again)) this.#ids.add(nameOf(id));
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

function isChoice({ value }: AddedField): boolean {
  return typeof value === 'boolean' || (typeof value === 'string' && value.length < ID_CHARS_MIN);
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

/**
 * Stores a schema's defaults, because a default such as a random id would otherwise differ at each read.
 *
 * A schema's output also has the fields that its transforms compute, which may be secrets. So a value is stored only if
 * the schema declares it as a default, or if the schema accepts it as input and it is random or a time. A secret is the
 * same in each run.
 */
import { copyOfJson } from '../common/json.js';
import {
  type AddedField,
  addFields,
  byName,
  type Checked,
  DRAWS,
  differences,
  differsAt,
  isContainer,
  leavesOf,
  REFUSED,
  withFields,
} from './added-fields.js';
import { valueAt } from './double-transform.js';
import { type SpiedRun, spyOn } from './input-spy.js';
import { KnownDefaults, leafNameOf } from './known-defaults.js';
import { missingFields } from './missing-fields.js';
import { hasSpan, spinUntilAfter, undecryptedTimesAmong } from './time-defaults.js';

/** The keys of a record can be any number of names. */
const NAMES_MAX = 1024;

export class Defaults {
  readonly #declare: () => readonly AddedField[] | undefined;
  readonly #known = new KnownDefaults();
  /** The names that have a declared default. Null if the schema declares nothing, and undefined until it is asked. */
  #declared: ReadonlySet<string> | null | undefined;
  /** The names that have been random by themselves, and not by another field. */
  readonly #ids = new Set<string>();
  /** The result of each name's first draws. Writes share it, because each run of an async schema may call a service. */
  readonly #draws = new Map<string, Promise<ReadonlySet<string>>>();

  constructor(declare: () => readonly AddedField[] | undefined) {
    this.#declare = declare;
  }

  /** Adds the defaults to the input. */
  async addTo(checked: Checked): Promise<void> {
    const missing = missingFields(checked);
    if (missing.length === 0) return;
    if (this.#declared === undefined) this.#readDeclarations();

    const known: AddedField[] = [];
    const unknown: AddedField[] = [];
    for (const field of missing) (this.#known.has(field) ? known : unknown).push(field);
    // Most writes have only known defaults, and perhaps random ids.
    if (unknown.length === 0 || (await this.#areIds(unknown, known, checked))) {
      return await addFields(checked, missing);
    }
    // The known defaults come first, so that nothing varies because it is computed from them.
    await addFields(checked, known);
    const proven = await this.#defaultsAmong(unknown, checked);
    if (proven.length > 0) await addFields(checked, [...known, ...proven]);
  }

  /** Whether the fields have been random before, and are all that varies. */
  async #areIds(fields: readonly AddedField[], known: readonly AddedField[], checked: Checked): Promise<boolean> {
    if (fields.some((field) => isContainer(field.value) || !this.#ids.has(leafNameOf(field)))) return false;
    let output = checked.run(withFields(checked.input, known));
    if (output instanceof Promise) output = await output;
    return (
      fields.every((field) => varies(field, checked, output)) && differences(checked.output, output) === fields.length
    );
  }

  async #defaultsAmong(unknown: readonly AddedField[], checked: Checked): Promise<AddedField[]> {
    const startedMs = Date.now();
    const again = await spyOn(checked, unknown);
    const fields = new Map(this.#acceptedAmong(unknown, checked, again).map((field) => [field, leavesOf(field)]));

    // A *doubtful* leaf is not yet proven to be a default.
    const doubtful = new Set<AddedField>();
    const varying: AddedField[] = [];
    for (const leaf of [...fields.values()].flat()) {
      // The present time is no secret.
      if (hasSpan(leaf.value, 0)) this.#known.add(leaf);
      else if (this.#known.has(leaf)) continue;
      else if (varies(leaf, checked, again.output)) varying.push(leaf);
      else doubtful.add(leaf);
    }
    // A secret that is computed from a random id varies too, but only until the id is given.
    for (const named of byName(varying)) {
      const output = await checked.run(withFields(checked.input, without(fields, new Set([...doubtful, ...named]))));
      if (this.#ids.size >= NAMES_MAX) this.#ids.clear();
      for (const leaf of named) {
        if (differsAt(leaf, checked.output, output)) this.#ids.add(leafNameOf(leaf));
        else doubtful.add(leaf);
      }
    }

    // A declared function may return another value by now, such as today's date.
    if ([...doubtful].some((leaf) => this.#isDeclared(leaf))) this.#readDeclarations();
    // A time in whole seconds or days does not vary in the draws, and only a declaration could prove it.
    if (this.#declared === null && !again.isAsync) {
      for (const time of undecryptedTimesAmong(checked, [...doubtful])) this.#known.add(time);
    }
    const proven = (): AddedField[] => {
      for (const leaf of doubtful) if (this.#known.has(leaf)) doubtful.delete(leaf);
      return without(fields, doubtful);
    };
    const whole = proven().filter((field) => fields.has(field));
    await this.#draw([...doubtful], { ...checked, input: withFields(checked.input, whole) }, startedMs);
    return proven();
  }

  /** Returns the fields that the schema takes from its input. */
  #acceptedAmong(
    fields: readonly AddedField[],
    { input, run }: Checked,
    { asked, hasListed, isAsync }: SpiedRun,
  ): readonly AddedField[] {
    const accepted = fields.filter((field) => asked.has(field) || this.#isDeclared(field));
    if (!hasListed) return accepted;
    // An async schema gets no wrong value, because it may pass that value to a service.
    if (isAsync) return this.#declared === null ? fields : accepted;

    for (const named of byName(fields.filter((field) => !asked.has(field) && !this.#isDeclared(field)))) {
      const wrong = named.map(({ path }) => ({ path, value: '?' }));
      const output = run(withFields(input, wrong));
      accepted.push(...named.filter(({ path }) => output === REFUSED || valueAt(output, path) === '?'));
    }
    return accepted;
  }

  /** A random choice looks like a secret if it repeats its value. Learns the values of the leaves that vary. */
  async #draw(leaves: readonly AddedField[], base: Checked, startedMs: number): Promise<void> {
    const unseen = leaves.filter((leaf) => !this.#draws.has(leafNameOf(leaf)));
    if (unseen.length > 0) {
      if (this.#draws.size >= NAMES_MAX) this.#draws.clear();
      const draws = this.#varyingNames(unseen, base, startedMs);
      for (const leaf of unseen) this.#draws.set(leafNameOf(leaf), draws);
    }
    const random: AddedField[] = [];
    for (const leaf of leaves) if ((await this.#draws.get(leafNameOf(leaf)))?.has(leafNameOf(leaf))) random.push(leaf);
    await this.#varyingNames(random, base, startedMs);
  }

  async #varyingNames(leaves: readonly AddedField[], base: Checked, startedMs: number): Promise<ReadonlySet<string>> {
    const names = new Set<string>();
    for (let draw = 0; draw < DRAWS && leaves.some((leaf) => !this.#known.has(leaf)); draw++) {
      if (draw === 0) spinUntilAfter(startedMs);
      const output = await base.run(copyOfJson(base.input));
      for (const leaf of leaves.filter((one) => varies(one, base, output))) {
        names.add(leafNameOf(leaf));
        this.#known.add(leaf);
      }
    }
    return names;
  }

  #readDeclarations(): void {
    const defaults = this.#declare();
    for (const field of defaults ?? []) this.#known.add(field);
    this.#declared = defaults ? new Set([...defaults, ...defaults.flatMap(leavesOf)].map(leafNameOf)) : null;
  }

  #isDeclared(field: AddedField): boolean {
    return this.#declared?.has(leafNameOf(field)) === true;
  }
}

/** A run that lacks the field proves nothing, because a service may have failed in it. */
function varies(leaf: AddedField, checked: Checked, output: unknown): boolean {
  return valueAt(output, leaf.path) !== undefined && differsAt(leaf, checked.output, output);
}

/** Returns the fields without the removed leaves. A field that loses all of its leaves is left out. */
function without(fields: ReadonlyMap<AddedField, AddedField[]>, removed: ReadonlySet<AddedField>): AddedField[] {
  return [...fields].flatMap(([field, leaves]) => {
    const lost = leaves.filter((leaf) => removed.has(leaf));
    if (lost.length === 0) return [field];
    if (lost.length === leaves.length) return [];
    const removals = lost.map(({ path }) => ({ path: path.slice(field.path.length), value: undefined }));
    return [{ path: field.path, value: withFields(field.value, removals) }];
  });
}

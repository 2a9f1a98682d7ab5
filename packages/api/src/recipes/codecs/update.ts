/** Turns the result of an update's function into the JSON to store, and checks that it is read as that result. */
import { invalid } from '../../common/errors.js';
import { copyOfJson } from '../../common/json.js';
import { checkTransformedOnce } from './double-transform.js';
import { Merge } from './merge.js';
import type { Origins } from './origins.js';
import { unpaired } from './pairing.js';
import { runSchema, type Schema, type SchemaRun, type Trial, trialOf } from './schema.js';
import { describePath, differences, isSame, type Path, partsOf, snapshotOf, valueAt } from './snapshots.js';
import { toStoredForm } from './stored-form.js';

/** One way to store the result, and how the schema reads it. */
interface Candidate<Output> extends SchemaRun<Output> {
  readonly merged: Merge;
  readonly shown: unknown;
}

/** The JSON to store, and the schema's output for it. */
export interface Written<Output> {
  readonly json: unknown;
  readonly output: Output;
}

export async function applyUpdate<Output>(
  schema: Schema<unknown, Output>,
  origins: Origins,
  given: unknown,
): Promise<Written<Output>> {
  const result = origins.snapshotOf(given);
  const merged = new Merge(origins, result);
  const running = runSchema(schema, merged.json);
  const run = await running.catch(() => undefined);
  const update = new Update<Output>(origins, result, run?.trial ?? trialOf(schema, true));
  const least = run && { ...run, merged, shown: snapshotOf(run.output) };
  // Without any candidate, the run rejects with the schema's error.
  const chosen = (await update.migrated(least)) ?? least ?? ((await running) as never);

  await toStoredForm(chosen.merged.json, chosen, chosen.merged.isSettled);
  await update.check(chosen);
  return { json: chosen.merged.json, output: chosen.output };
}

class Update<Output> {
  readonly #result: unknown;
  readonly #origins: Origins;
  readonly #trial: Trial;

  constructor(origins: Origins, result: unknown, trial: Trial) {
    this.#result = result;
    this.#origins = origins;
    this.#trial = trial;
  }

  /**
   * A schema may migrate an old record at each read, and the old form may be unable to hold a change. Returns the
   * function's whole result if it is read back where the changed record is not. `least` is the changed record, unless
   * the schema refuses it.
   */
  async migrated(least: Candidate<Output> | undefined): Promise<Candidate<Output> | undefined> {
    const missed = least && (await this.#missedBy(least));
    if (missed?.length === 0) return undefined;
    const isBetter = (other: Candidate<Output> | undefined): other is Candidate<Output> =>
      other !== undefined && (missed?.some((path) => agree(other.shown, this.#result, path)) ?? true);

    const keepingAll = await this.#whole(new Set());
    const names = new Set(this.#origins.names);
    const plain = names.size === 0 ? undefined : await this.#whole(names);
    if (!isBetter(plain)) return isBetter(keepingAll) ? keepingAll : undefined;

    // Each hidden or converted field keeps its stored form, unless that changes what is read.
    if (keepingAll !== undefined && (await this.#readAlike(plain, keepingAll))) return keepingAll;
    let best = plain;
    for (const name of this.#origins.names) {
      names.delete(name);
      const keeping = await this.#whole(names);
      if (keeping !== undefined && (await this.#readAlike(best, keeping))) best = keeping;
      else names.add(name);
    }
    return best;
  }

  /** Rejects a result that the stored value would not mean. */
  async check({ merged, shown }: Candidate<Output>): Promise<void> {
    checkPairs(merged, this.#result, shown);
    for (const { path, read, holder } of merged.edits) {
      if (!isSame(valueAt(shown, path), read)) continue;
      if (Object.hasOwn(holder, path.at(-1) as string) && (await this.#whole(this.#origins.names))) continue;
      throw invalid(
        `the schema computes ${describePath(path)}, so this change of it would be lost: ` +
          'change the fields from which it is computed, as you would pass them to put()',
      );
    }

    // A number that the schema converts, as from seconds to milliseconds, may be meant in either unit.
    const numbers = merged.converted.filter(({ read }) => typeof read !== 'string').map(({ path }) => path);
    const plain = numbers.length === 0 ? undefined : await this.#whole(this.#origins.names);
    if (plain !== undefined) await checkTransformedOnce(numbers, merged.json, shown, plain.shown, plain);
  }

  /** Returns the paths at which the changed record should be read as the result, but is not. */
  async #missedBy({ merged, shown }: Candidate<Output>): Promise<readonly Path[]> {
    const { read } = this.#origins.root;
    const isMissed = (path: Path): boolean => !agree(this.#result, shown, path);
    const [missed, removed] = [merged.changed.filter(isMissed), merged.removed.filter(isMissed)];

    // A function may leave out a computed field, so only a field that is also an input can be removed.
    const echo =
      removed.length === 0 ? undefined : await this.#try(new Merge(this.#origins, read, this.#origins.names));
    if (echo !== undefined) missed.push(...removed.filter((path) => agree(echo.shown, read, path)));

    // A field of the new form may stop the migration of the others, which the record lacks.
    const others = merged.edits.length === 0 ? [] : differences(this.#result, shown);
    const again = others.length === 0 ? undefined : await this.#try(new Merge(this.#origins, read));
    return [...missed, ...others.filter((path) => agree(this.#result, read, path) && agree(again?.shown, read, path))];
  }

  /** A field that also differs in a later run of the first candidate is the time or a random number. */
  async #readAlike(one: Candidate<Output>, other: Candidate<Output>): Promise<boolean> {
    const paths = differences(one.shown, other.shown);
    const again = paths.length === 0 ? undefined : await this.#try(one.merged);
    return paths.every((path) => !agree(one.shown, again?.shown, path));
  }

  async #whole(names: ReadonlySet<string>): Promise<Candidate<Output> | undefined> {
    return await this.#try(new Merge(this.#origins, this.#result, names));
  }

  async #try(merged: Merge): Promise<Candidate<Output> | undefined> {
    const trial = this.#trial;
    const run = await trial(copyOfJson(merged.json));
    return run.issues ? undefined : { output: run.value as Output, trial, merged, shown: snapshotOf(run.value) };
  }
}

function agree(one: unknown, other: unknown, path: Path): boolean {
  return isSame(valueAt(one, path), valueAt(other, path));
}

/** Rejects if items were paired wrongly. The output then lacks a converted string, although it has all items. */
function checkPairs({ pairedByOrder, converted }: Merge, result: unknown, shown: unknown): void {
  if (pairedByOrder.length === 0) return;
  const [wanted, got] = [partsOf(result), partsOf(shown)];
  if (wanted.filter(Array.isArray).flat().length !== got.filter(Array.isArray).flat().length) return;
  const found = new Set(got);
  for (const { path } of converted.filter(({ read }) => !found.has(read))) {
    const list = pairedByOrder.find((one) => one.every((name, at) => name === path[at]));
    if (list !== undefined) throw unpaired(list);
  }
}

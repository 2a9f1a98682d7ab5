/** Turns the result of an update's function into the JSON to store, and checks that it is read as that result. */
import { invalid } from '@quorate/store/common/errors';
import { copyOfJson } from '@quorate/store/common/json';
import { checkTransformedOnce } from './double-transform.js';
import { Merge } from './merge.js';
import type { Origins } from './origins.js';
import { unpaired } from './pairing.js';
import { runSchema, type Schema, type Trial, trialOf } from './schema.js';
import { describePath, differences, isSame, type Path, snapshotOf, valueAt } from './snapshots.js';
import { toStoredForm } from './stored-form.js';

/** One way to store the result, and how the schema reads it. */
interface Candidate {
  readonly merged: Merge;
  readonly shown: unknown;
}

/** Returns the JSON to store. */
export async function applyUpdate(schema: Schema, origins: Origins, given: unknown): Promise<string> {
  const result = origins.snapshotOf(given);
  const merged = await mergeOf(schema, origins, result);
  const running = runSchema(schema, copyOfJson(merged.json));
  const run = await running.catch(() => undefined);
  const update = new Update(origins, result, run?.trial ?? trialOf(schema, true));
  const least = run && { merged, shown: snapshotOf(run.output) };
  if (least !== undefined) checkPairs(least, result);
  // Without any candidate, the run rejects with the schema's error.
  const chosen = (await update.migrated(least)) ?? least ?? ((await running) as never);

  await toStoredForm(schema, chosen.merged.json, chosen.merged.isSettled);
  await update.check(chosen);
  return JSON.stringify(chosen.merged.json);
}

/** A string that has moved to another field keeps its stored form, if the schema reads that form there too. */
async function mergeOf(schema: Schema, origins: Origins, result: unknown): Promise<Merge> {
  const merged = new Merge(origins, result, undefined, true);
  if (merged.renamed.length === 0) return merged;
  const run = await trialOf(schema, true)(copyOfJson(merged.json));
  const shown = run.issues ? undefined : snapshotOf(run.value);
  return merged.renamed.every((path) => agree(shown, result, path)) ? merged : new Merge(origins, result);
}

class Update {
  readonly #origins: Origins;
  readonly #result: unknown;
  readonly #trial: Trial;
  /** The whole result, in which each hidden or converted field keeps its stored form, or none does. */
  readonly #wholes = new Map<'keeping' | 'plain', Promise<Candidate | undefined>>();

  constructor(origins: Origins, result: unknown, trial: Trial) {
    this.#origins = origins;
    this.#result = result;
    this.#trial = trial;
  }

  /**
   * A schema may migrate an old record at each read, and the old form may be unable to hold a change. Returns the
   * function's whole result if it is read back where the changed record is not. `least` is the changed record, unless
   * the schema refuses it.
   */
  async migrated(least: Candidate | undefined): Promise<Candidate | undefined> {
    const missed = least && (await this.#missedBy(least));
    if (missed?.length === 0) return undefined;
    const mends = (other: Candidate | undefined, paths = missed): other is Candidate =>
      other !== undefined && (paths?.some((path) => agree(other.shown, this.#result, path)) ?? true);

    // A converted string may be a new ciphertext, which is no reason to store the others as they are read.
    const { read } = this.#origins.root;
    const lost = missed?.filter(
      (path) => typeof valueAt(this.#result, path) !== 'string' || agree(least?.shown, read, path),
    );
    const [keeping, plain] = [
      await this.#whole('keeping'),
      lost?.length === 0 ? undefined : await this.#whole('plain'),
    ];
    if (mends(plain, lost)) {
      return keeping && (await this.#readAlike(plain, keeping)) ? keeping : await this.#keepMost(plain);
    }
    if (!mends(keeping)) return undefined;

    const misread = keeping.merged.converted.find(
      ({ path }) => !agree(keeping.shown, this.#result, path) && agree(least?.shown, this.#result, path),
    );
    if (misread === undefined) return keeping;
    throw invalid(
      `this change needs the record's new form, in which ${describePath(misread.path)} would be read differently: ` +
        'migrate the stored JSON first, with store.value(key).json().update()',
    );
  }

  /** Rejects a result that the stored value would not mean. */
  async check({ merged, shown }: Candidate): Promise<void> {
    for (const { path, read, holder } of merged.edits) {
      if (!isSame(valueAt(shown, path), read)) continue;
      if (Object.hasOwn(holder, path.at(-1) as string) && (await this.#whole('plain'))) continue;
      throw invalid(
        `the schema computes ${describePath(path)}, so this change of it would be lost: ` +
          'change the fields from which it is computed, or return the whole value as you would pass it to put()',
      );
    }

    // A number that the schema converts, as from seconds to milliseconds, may be meant in either unit.
    const numbers = merged.converted.filter(({ read }) => typeof read !== 'string').map(({ path }) => path);
    const plain = numbers.length === 0 ? undefined : await this.#whole('plain');
    if (plain !== undefined) await checkTransformedOnce(numbers, merged.json, shown, plain.shown, this.#trial);
  }

  /** Returns the paths at which the changed record should be read as the result, but is not. */
  async #missedBy({ merged, shown }: Candidate): Promise<readonly Path[]> {
    const { read } = this.#origins.root;
    const isMissed = (path: Path): boolean => !agree(this.#result, shown, path);
    const [missed, removed] = [merged.changed.filter(isMissed), merged.removed.filter(isMissed)];

    // A function may leave out a computed field, so only a field that is also an input can be removed.
    const echo = removed.length === 0 ? undefined : await this.#try(read, this.#origins.names);
    const inputs = removed.filter((path) => echo !== undefined && agree(echo.shown, read, path));

    // An edit of a computed field may stop the migration of others. A field that is computed from it cannot be mended.
    const others =
      merged.edits.length === 0
        ? []
        : differences(this.#result, shown).filter((path) => agree(this.#result, read, path));
    const keeping = others.length === 0 ? undefined : await this.#whole('keeping');
    const mendable = others.filter((path) => keeping === undefined || agree(keeping.shown, this.#result, path));
    const again = mendable.length === 0 ? undefined : await this.#try(read);
    return [...missed, ...inputs, ...mendable.filter((path) => agree(again?.shown, read, path))];
  }

  /** Lets each hidden field and each converted string keep its stored form, unless that changes what is read. */
  async #keepMost(plain: Candidate): Promise<Candidate> {
    const names = new Set(this.#origins.names);
    let best = plain;
    for (const name of this.#origins.precious) {
      names.delete(name);
      const keeping = await this.#try(this.#result, names);
      if (keeping !== undefined && (await this.#readAlike(best, keeping))) best = keeping;
      else names.add(name);
    }
    return best;
  }

  /** A field that also differs in a later run of the first candidate is the time or a random number. */
  async #readAlike(one: Candidate, other: Candidate): Promise<boolean> {
    const paths = differences(one.shown, other.shown);
    const again = paths.length === 0 ? undefined : await this.#run(one.merged);
    return paths.every((path) => !agree(one.shown, again?.shown, path));
  }

  #whole(kind: 'keeping' | 'plain'): Promise<Candidate | undefined> {
    const whole = this.#wholes.get(kind) ?? this.#try(this.#result, kind === 'plain' ? this.#origins.names : new Set());
    this.#wholes.set(kind, whole);
    return whole;
  }

  #try(result: unknown, whole?: ReadonlySet<string>): Promise<Candidate | undefined> {
    return this.#run(new Merge(this.#origins, result, whole));
  }

  async #run(merged: Merge): Promise<Candidate | undefined> {
    const run = await this.#trial(copyOfJson(merged.json));
    return run.issues ? undefined : { merged, shown: snapshotOf(run.value) };
  }
}

function agree(one: unknown, other: unknown, path: Path): boolean {
  return isSame(valueAt(one, path), valueAt(other, path));
}

/** Rejects if items were paired wrongly. A list then has an item that the function has dropped, and lacks another. */
function checkPairs({ merged, shown }: Candidate, result: unknown): void {
  for (const { path, read } of merged.lists) {
    const [wanted, got] = [valueAt(result, path), valueAt(shown, path)];
    if (!Array.isArray(got) || isSame(wanted, got)) continue;
    const [old, kept, found] = [read, wanted, got].map(
      (list) => new Set((list as unknown[]).map((item) => JSON.stringify(item))),
    ) as [Set<string>, Set<string>, Set<string>];
    const isWrong = (has: Set<string>, lacks: Set<string>): boolean =>
      [...old].some((text) => has.has(text) && !lacks.has(text));
    if (isWrong(found, kept) && isWrong(kept, found)) throw unpaired(path);
  }
}

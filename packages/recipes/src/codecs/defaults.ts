/** A repeat stores its value without the defaults, so that each run gets defaults of its own. */
import { invalid } from '@quorate/store/common/errors';
import { copyOfJson } from '@quorate/store/common/json';
import { withMissing } from './merge.js';
import { inputOf, isTwoWay, outputOf, pathOf, type Schema } from './schema.js';
import { areAlike, differences, fieldOf, isSame, valueAt } from './snapshots.js';
import { describePaths, formOfValue, isReadAs, run, runWithoutBlanks } from './stored-form.js';

export async function withoutDefaults(schema: Schema, value: unknown): Promise<unknown> {
  const [{ json, shown }, passed] = [await formOfValue(schema, value), await inputOf(schema, value)];
  const [least, again] = [await run(schema, onlyFieldsOf(passed, json)), await run(schema, passed)];
  if (isSame(least.json, again.json)) return least.json;

  // A field that the schema has renamed is no default. One that differs in each run is a time or a random value.
  const lost = differences(shown, least.shown).filter((at) => isSame(valueAt(shown, at), valueAt(again.shown, at)));
  const paths = least.result.issues?.map(pathOf) ?? lost;
  if (paths.length === 0) return least.json;
  throw invalid(`the runs would lose ${describePaths(paths)}: pass the value in the form that the schema returns`);
}

function onlyFieldsOf(passed: unknown, json: unknown): unknown {
  if (!areAlike(json, passed)) return json;
  if (Array.isArray(json)) return json.map((item, at) => onlyFieldsOf(fieldOf(passed, String(at)), item));
  const names = Object.keys(json).filter((name) => fieldOf(passed, name) !== undefined);
  return Object.fromEntries(names.map((name) => [name, onlyFieldsOf(fieldOf(passed, name), json[name])]));
}

/** Leaves the stored fields as they are, so it also works with a schema that converts one way. */
export async function withDefaults(schema: Schema, stored: unknown): Promise<unknown> {
  const { result, shown } = await run(schema, copyOfJson(stored));
  const output = outputOf(result);
  const whole = withMissing(copyOfJson(stored), await inputOf(schema, isTwoWay(schema) ? output : shown));
  const filled = withMissing(stored, (await runWithoutBlanks(schema, whole)).json);
  return (await isReadAs(schema, filled, shown)) ? filled : stored;
}

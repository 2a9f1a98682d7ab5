/** Finds the fields that a schema has added to a value: its defaults, and those that its transforms compute. */
import { isPlain } from '../common/copy.js';
import { type AddedField, type Checked, isContainer } from './added-fields.js';

/** Returns the fields that only the output has, in the form in which JSON would store them. */
export function missingFields({ input, output }: Omit<Checked, 'run'>): AddedField[] {
  return collectMissing(input, output, [], []);
}

function collectMissing(input: unknown, output: unknown, path: string[], found: AddedField[]): AddedField[] {
  if (Array.isArray(output) && Array.isArray(input)) {
    for (let at = 0; at < output.length; at++) {
      if (typeof output[at] !== 'object') continue;
      path.push(String(at));
      collectMissing(input[at], output[at], path, found);
      path.pop();
    }
  }
  if (!isContainer(input) || Array.isArray(input) || !isPlain(output)) return found;

  for (const name in output) {
    const field = output[name];
    if (field === input[name]) continue;
    path.push(name);
    if (Object.hasOwn(input, name)) collectMissing(input[name], field, path, found);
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

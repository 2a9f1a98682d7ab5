/** Keeps the fields that a schema computes, which may be decrypted secrets, out of the result of an update. */
import { copyOfJson } from '../common/json.js';
import {
  type AddedField,
  type Checked,
  differsAt,
  isContainer,
  nameOf,
  type RunSchema,
  removeFields,
} from './added-fields.js';
import type { Path } from './double-transform.js';
import { spyOn } from './input-spy.js';
import { missingFields } from './missing-fields.js';

/** Removes from the input of `next` the fields that the schema has added to `old`, but does not take from its input. */
export async function removeComputedFields(run: RunSchema, old: Checked, next: Checked): Promise<void> {
  // A name counts at any path, because the callback may move an object.
  const names = new Set(missingFields(old).map(nameOf));
  const copied = names.size === 0 ? [] : fieldsNamed(names, next.input, []);
  if (copied.length === 0) return;

  const input = copyOfJson(next.input);
  removeFields(input, copied);
  const { asked, hasListed, output } = await spyOn(run, input, copied, true);
  const isComputed = (field: AddedField): boolean =>
    !asked.has(field) && !(hasListed && differsAt(field, next.output, output));
  removeFields(next.input, copied.filter(isComputed));
}

function fieldsNamed(names: ReadonlySet<string>, holder: unknown, path: Path): AddedField[] {
  if (!isContainer(holder)) return [];
  return Object.entries(holder).flatMap(([name, value]) =>
    names.has(name) && !Array.isArray(holder)
      ? [{ path: [...path, name], value }]
      : fieldsNamed(names, value, [...path, name]),
  );
}

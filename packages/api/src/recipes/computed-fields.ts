/** Keeps the fields that a schema computes, which may be decrypted secrets, out of the result of an update. */
import { type AddedField, addFields, type Checked, isContainer, nameOf } from './added-fields.js';
import { spyOn } from './input-spy.js';
import { missingFields } from './missing-fields.js';

/**
 * Removes from the input of `next` each field that only the output of `old` has, if the schema reads the field's object
 * but never the field. As for any change of a write, a read must return the same value afterwards.
 */
export async function removeComputedFields(old: Omit<Checked, 'run'>, next: Checked): Promise<void> {
  // A field counts at any path, because the callback may move an object.
  const added = new Set(missingFields(old).flatMap(withInnerFields).map(labelOf));
  if (added.size === 0) return;
  const addedAmong = (value: unknown): AddedField[] =>
    fieldsInside({ path: [], value }).filter((field) => added.has(labelOf(field)));
  // A transform may only have moved a stored field.
  const stored = new Set(addedAmong(old.input).map(contentOf));
  const copied = addedAmong(next.input).filter((field) => stored.size === 0 || !stored.has(contentOf(field)));
  if (copied.length === 0) return;

  const { asked, opened, hasListed } = await spyOn(next, copied);
  // A schema that copies its input may ask the copy.
  if (hasListed) return;
  const ignored = copied.filter((field) => opened.has(field) && !asked.has(field));
  const removals = ignored.map(({ path }) => ({ path, value: undefined }));
  await addFields(next, removals);
}

/** The items of an array are not fields, but may have some. */
function fieldsInside({ path, value }: AddedField): AddedField[] {
  if (!isContainer(value)) return [];
  const inner = Object.entries(value).map(([name, one]) => ({ path: [...path, name], value: one }));
  return inner.flatMap(Array.isArray(value) ? fieldsInside : withInnerFields);
}

function withInnerFields(field: AddedField): AddedField[] {
  return [field, ...fieldsInside(field)];
}

/** An object counts by its name alone, because the callback may change a field of it. */
function labelOf(field: AddedField): string {
  return isContainer(field.value) ? nameOf(field) : contentOf(field);
}

function contentOf(field: AddedField): string {
  return `${nameOf(field)}=${JSON.stringify(field.value)}`;
}

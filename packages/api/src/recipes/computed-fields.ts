/** Keeps the fields that a schema computes, which may be decrypted secrets, out of the result of an update. */
import { type AddedField, addFields, type Checked, isContainer, nameOf, type RunSchema } from './added-fields.js';
import { spyOn } from './input-spy.js';
import { missingFields } from './missing-fields.js';

/**
 * Removes from the input of `next` the fields that the schema has added to `old`, and never asks its input for. As for
 * any change of a write, a read must return the same value afterwards.
 */
export async function removeComputedFields(run: RunSchema, old: Checked, next: Checked): Promise<void> {
  // A field counts at any path, because the callback may move an object.
  const added = new Set(missingFields(old).flatMap(withInnerFields).map(nameAndValueOf));
  if (added.size === 0) return;
  const copied = fieldsInside({ path: [], value: next.input }).filter((field) => added.has(nameAndValueOf(field)));
  if (copied.length === 0) return;

  const { asked, hasListed } = await spyOn(run, next.input, copied);
  // A schema that copies its input may ask the copy.
  if (hasListed) return;
  const removals = copied.filter((field) => !asked.has(field)).map(({ path }) => ({ path, value: undefined }));
  await addFields(run, next, removals);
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

function nameAndValueOf(field: AddedField): string {
  return isContainer(field.value) ? nameOf(field) : `${nameOf(field)}=${String(field.value)}`;
}

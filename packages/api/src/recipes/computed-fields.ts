/** Keeps the fields that a schema computes, which may be decrypted secrets, out of the result of an update. */
import { copyOfJson } from '../common/json.js';
import {
  type AddedField,
  type Checked,
  holderOf,
  isContainer,
  nameOf,
  type RunSchema,
  removeFields,
} from './added-fields.js';
import { valueAt } from './double-transform.js';
import { missingFields } from './missing-fields.js';

/**
 * Removes from the input of `next` each field that the schema has added to `old`, if the schema never reads that field
 * and computes it again. A field that the schema reads may be the caller's data, so it stays.
 */
export async function removeComputedFields(run: RunSchema, old: Checked, next: Checked): Promise<void> {
  // A field counts at any path, because the callback may move an object.
  const added = new Set(missingFields(old).flatMap(withInnerFields).map(identityOf));
  if (added.size === 0) return;
  const fields = withInnerFields({ path: [], value: next.input }).slice(0, -1);
  const unread = new Set(fields.filter((field) => !isItem(field, next.input) && added.has(identityOf(field))));
  if (unread.size === 0) return;

  const watched = copyOfJson(next.input);
  for (const field of unread) {
    const value = valueAt(watched, field.path);
    const get = (): unknown => {
      unread.delete(field);
      return value;
    };
    Object.defineProperty(holderOf(watched, field), nameOf(field), { get });
  }
  await run(watched);
  if (unread.size === 0) return;

  // A schema also leaves an object unread that it passes on as it is.
  const input = copyOfJson(next.input);
  removeFields(input, [...unread]);
  const output = await run(input);
  removeFields(
    next.input,
    [...unread].filter(({ path }) => valueAt(output, path) !== undefined),
  );
}

/** Each field comes after the fields inside it, so that they can be changed in this order. */
function withInnerFields(field: AddedField): AddedField[] {
  const inner = isContainer(field.value) ? Object.entries(field.value) : [];
  return [...inner.flatMap(([name, value]) => withInnerFields({ path: [...field.path, name], value })), field];
}

function isItem(field: AddedField, input: unknown): boolean {
  return Array.isArray(holderOf(input, field));
}

function identityOf(field: AddedField): string {
  return isContainer(field.value) ? nameOf(field) : `${nameOf(field)}=${String(field.value)}`;
}

/** Helpers for the tests of what a write with a schema stores. */
import { randomUUID } from 'node:crypto';
import type { Schema } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';

export const n = z.number();
export const random = z.string().default(() => randomUUID());
export const encrypt = (text: string): string => `enc:${btoa(text)}`;
/** Passes on the plain text of records from before the encryption. */
export const decrypt = (text: string): string => (text.startsWith('enc:') ? atob(text.slice(4)) : text);
export const secret = z.string().transform(decrypt);

const store = testStore();
let keys = 0;

/** Puts a value through the schema, and returns the JSON that is then stored. */
export async function stored(schema: Schema<unknown, unknown>, value: unknown): Promise<unknown> {
  const key = `v${++keys}`;
  await store.value(key, schema).put(value);
  return await store.value(key).json().get();
}

export async function namesOf(schema: Schema<unknown, unknown>, value: unknown): Promise<string[]> {
  return Object.keys((await stored(schema, value)) as object).toSorted();
}

/** Stores JSON, updates it once through the schema, and returns the JSON that is then stored. */
export async function updated<Output>(
  schema: Schema<unknown, Output>,
  json: unknown,
  change: (old: Output) => unknown,
): Promise<unknown> {
  const key = `v${++keys}`;
  await store.value(key).json().put(json);
  await store.value(key, schema).update(change);
  return await store.value(key).json().get();
}

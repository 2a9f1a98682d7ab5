/** Helpers for the tests of what a write with a schema stores. */
import { randomUUID } from 'node:crypto';
import { type Schema, twoWay } from '@quorate/api';
import { testStore } from '@quorate/member/test-store';
import { z } from 'zod';

export const n = z.number();
export const random = z.string().default(() => randomUUID());
/** Gives another ciphertext each time, as a real cipher does. */
export const encrypt = (text: string): string => `${randomUUID()}:${btoa(text)}`;

export function decrypt(text: string): string {
  if (text[36] !== ':') throw new Error('this is no ciphertext');
  return atob(text.slice(37));
}

export const secret = z.codec(z.string(), z.string(), { decode: decrypt, encode: encrypt });
export const euros = z.codec(z.int(), n, { decode: (cents) => cents / 100, encode: (sum) => Math.round(sum * 100) });
export const bothWays = <Output>(schema: z.ZodType<Output>): ReturnType<typeof twoWay<unknown, Output>> =>
  twoWay(schema, (value) => schema.encode(value));

/** The refusal of a schema that converts the field one way. */
export const oneWay = (field: string): object => ({
  kind: 'invalid',
  message: new RegExp(`would not read ${field} back as it returns it: pass twoWay`),
});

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

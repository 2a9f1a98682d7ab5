/** Validates schema arguments, so that an invalid schema is rejected immediately instead of on first use. */
import type { Check } from '../arguments/checks.js';
import { checks } from '../arguments/store-checks.js';
import type { Schema } from './codecs.js';

export const standardSchema: Check<Schema> = checks.kind(
  "a Standard Schema, such as Zod's z.object({ … })",
  (value) => typeof (value as Partial<Schema> | null | undefined)?.['~standard']?.validate === 'function',
);

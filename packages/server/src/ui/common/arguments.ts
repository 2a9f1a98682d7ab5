/** Checks for the arguments of calls. */
import { type Check, Checks, isObject } from '@quorate/store/arguments';
import { invalid } from './errors.js';

/** The general checks: text, name, flag, integer(), oneOf(), listOf(), record() and optional(). */
export const checks: Checks = new Checks(invalid);

/** A BytesArgument, which may be empty. The error does not repeat the value, which may be a secret. */
export const bytesArgument: Check<Buffer> = (name, value) => {
  if (typeof value === 'string' && !/\p{Surrogate}/u.test(value)) return Buffer.from(value);
  const base64 = isObject(value) ? (value as { readonly base64?: unknown }).base64 : undefined;
  const bytes = typeof base64 === 'string' ? Buffer.from(base64, 'base64') : undefined;
  // Buffer.from() skips wrong characters.
  if (bytes !== undefined && bytes.toString('base64') === base64) return bytes;
  const problem = value === undefined ? 'missing' : 'malformed';
  throw invalid(`${name} is ${problem}: expected a valid Unicode string, or {"base64": "..."} with padded base64 data`);
};

/** A BytesArgument of at least one byte. */
export const keyArgument: Check<Buffer> = (name, value) => {
  const key = bytesArgument(name, value);
  if (key.length === 0) throw invalid(`${name} must not be empty`);
  return key;
};

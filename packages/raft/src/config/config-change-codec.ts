/**
 * Encodes a ConfigChange as the data of a `config` entry. In the layout below, a number is a field's size in bytes.
 *
 *     version 1 | transition 1 | count varint | count x (type 1 | member varint) | context length varint | context
 *
 * Varints are little-endian groups of 7 bits. They must be in their shortest form, and at most 2^53-1.
 *
 * Each change has exactly one valid encoding, and the decoder rejects all others. This strictness matters because
 * members that decoded an entry differently would count votes differently.
 */

import { assert } from '@quorate/common/assert';
import { ByteReader, type FormatErrors } from '@quorate/common/byte-reader';
import type { ConfigChange, SingleChange } from '../common/types.js';
import { CONFIG_CHANGES_MAX } from './config-change.js';

/** First byte of the encoding. A new format needs a new version. */
export const CONFIG_CHANGE_VERSION = 1;

/** Thrown if the bytes are not a valid configuration change in this format version. */
export class ConfigChangeDecodeError extends Error {
  override readonly name = 'ConfigChangeDecodeError';
  /** Position in the bytes where the error was found. */
  readonly offset: number;

  constructor(message: string, offset: number) {
    super(`invalid configuration change: ${message} at byte ${offset}`);
    this.offset = offset;
  }
}

const TRANSITIONS = ['auto', 'joint-implicit', 'joint-explicit'] as const satisfies ConfigChange['transition'][];
const TRANSITION_CODES: Readonly<Record<ConfigChange['transition'], number>> = {
  auto: 0,
  'joint-implicit': 1,
  'joint-explicit': 2,
};

const CHANGE_TYPES = ['add-voter', 'add-learner', 'remove', 'update'] as const satisfies SingleChange['type'][];
const CHANGE_TYPE_CODES: Readonly<Record<SingleChange['type'], number>> = {
  'add-voter': 0,
  'add-learner': 1,
  remove: 2,
  update: 3,
};

export function encodeConfigChange(change: ConfigChange): Uint8Array {
  const { changes, context } = change;
  assert(changes.length <= CONFIG_CHANGES_MAX, () => `too many changes at once: ${changes.length}`);
  const bytes: number[] = [CONFIG_CHANGE_VERSION, codeOf(TRANSITION_CODES, change.transition)];
  pushVarint(bytes, changes.length);
  for (const { type, member } of changes) {
    bytes.push(codeOf(CHANGE_TYPE_CODES, type));
    pushVarint(bytes, member);
  }
  pushVarint(bytes, context.length);
  const encoded = new Uint8Array(bytes.length + context.length);
  encoded.set(bytes);
  encoded.set(context, bytes.length);
  return encoded;
}

/**
 * Decodes a configuration change. The result's `context` is a copy, not a view into `bytes`.
 * @throws ConfigChangeDecodeError if `bytes` is not a valid encoding.
 */
export function decodeConfigChange(bytes: Uint8Array): ConfigChange {
  const reader = new ByteReader(ERRORS, bytes);
  const version = reader.byte();
  if (version !== CONFIG_CHANGE_VERSION) reader.fail(`unknown version ${version}`);
  const transition = readName(reader, TRANSITIONS, 'transition');
  const count = reader.varint();
  if (count > CONFIG_CHANGES_MAX) reader.fail(`too many changes (${count}, maximum ${CONFIG_CHANGES_MAX})`);
  const changes: SingleChange[] = [];
  for (let i = 0; i < count; i++) {
    changes.push({ type: readName(reader, CHANGE_TYPES, 'type of change'), member: reader.varint() });
  }
  const context = reader.bytes().slice();
  reader.finish();
  return { changes, transition, context };
}

/** Returns the numeric code for `name`. Asserts that the name is known, so that a wrong code is never written. */
function codeOf(codes: Readonly<Record<string, number>>, name: string): number {
  const code = Object.hasOwn(codes, name) ? codes[name] : undefined;
  assert(code !== undefined, () => `cannot encode unknown name ${name}`);
  return code;
}

function pushVarint(bytes: number[], value: number): void {
  assert(Number.isSafeInteger(value) && value >= 0, () => `${value} is not an unsigned safe integer`);
  let left = value;
  // Divide instead of shifting, because JavaScript's bit shifts truncate numbers to 32 bits.
  for (; left >= 0x80; left = Math.floor(left / 0x80)) bytes.push((left % 0x80) | 0x80);
  bytes.push(left);
}

const ERRORS: FormatErrors = {
  malformed: (problem, position) => new ConfigChangeDecodeError(problem, position),
  truncated: (_, position) => new ConfigChangeDecodeError('unexpected end of data', position),
};

function readName<Name extends string>(reader: ByteReader, names: readonly Name[], what: string): Name {
  const code = reader.byte();
  return names[code] ?? reader.fail(`unknown ${what} ${code}`);
}

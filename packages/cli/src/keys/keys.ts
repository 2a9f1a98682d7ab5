/**
 * `quorate put`, `get` and `del`. They use etcd's API, so keys may have any bytes, and the limits of /key do not apply.
 */

import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { messageOf } from '@quorate/common/message-of';
import { SERVICES } from '@quorate/proto';
import { CliFailure, type CliIo, EXIT, print } from '../common/io.js';
import type { CommandContext } from '../connection/client-command.js';
import { singleCall } from '../connection/single-call.js';
import { resolveRevision } from './past.js';
import type { PointInTimeOptions } from './past-options.js';

const { Range, Txn, DeleteRange } = SERVICES['etcdserverpb.KV'];

/** Delay before telling the user that the command is waiting for standard input. */
const STDIN_HINT_DELAY_MS = 1_000;

/** Writes a key. A string `value` is treated as a command-line argument and converted back to its original bytes. */
export async function put(
  context: CommandContext,
  key: string,
  value: string | Buffer,
  createOnly: boolean,
): Promise<void> {
  const keyBytes = keyOf(key);
  const bytes = typeof value === 'string' ? Buffer.from(value) : value;

  // One transaction writes the key and tells whether the key existed.
  const change = { requestPut: { key: keyBytes, value: bytes } };
  const { succeeded, responses } = await singleCall(
    context,
    Txn,
    createOnly
      ? { compare: [{ key: keyBytes, target: 'CREATE', result: 'EQUAL', createRevision: 0 }], success: [change] }
      : { success: [{ requestRange: { key: keyBytes, countOnly: true } }, change] },
  );

  const created = createOnly ? succeeded : responses[0]?.responseRange?.count === 0;
  if (createOnly && !created) throw new CliFailure(EXIT.failed, 'key already exists');
  print(context.io, context, { ...jsonField('key', keyBytes), created }, created ? 'created\n' : 'updated\n');
}

export interface GetFlags extends PointInTimeOptions {
  readonly consistency: string;
  /** Whether to print only the value's bytes, without a line break. */
  readonly raw: boolean;
}

export async function get(context: CommandContext, key: string, options: GetFlags): Promise<void> {
  const keyBytes = keyOf(key);
  const serializable = options.consistency === 'serializable';
  const revision = await resolveRevision(context, options);
  const [found] = (await singleCall(context, Range, { key: keyBytes, serializable, revision })).kvs;
  if (found === undefined) throw notFound();

  const value = Buffer.from(found.value);
  if (context.json) {
    context.io.out(`${JSON.stringify({ ...jsonField('key', keyBytes), ...jsonField('value', value) })}\n`);
    return;
  }

  const shown = options.raw ? value : Buffer.concat([value, Buffer.from('\n')]);
  if (context.io.outBytes === undefined) context.io.out(shown.toString());
  // Ignore write errors here: run-program.ts reports them at exit.
  else await context.io.outBytes(shown).catch(() => {});
}

export async function del(context: CommandContext, key: string): Promise<void> {
  const keyBytes = keyOf(key);
  const { deleted } = await singleCall(context, DeleteRange, { key: keyBytes });
  if (deleted === 0) throw notFound();
  print(context.io, context, { ...jsonField('key', keyBytes), deleted: true }, 'deleted\n');
}

/** Formats bytes for JSON output: as text if they are valid UTF-8, otherwise as base64 under a different field name. */
export function jsonField(name: string, bytes: Buffer): Readonly<Record<string, string>> {
  return isUtf8(bytes) ? { [name]: bytes.toString() } : { [`${name}Base64`]: bytes.toString('base64') };
}

function keyOf(argument: string): Buffer {
  if (argument === '') throw new CliFailure(EXIT.usage, 'the key is empty');
  return Buffer.from(argument);
}

function notFound(): CliFailure {
  return new CliFailure(EXIT.notFound, 'key not found');
}

export function valueOfFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new CliFailure(EXIT.usage, messageOf(error));
  }
}

/** Reads the value from standard input. Empty input is an error, because the user probably forgot the value. */
export async function readValueFromStdin(io: CliIo, input: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const hint = setTimeout(() => io.err('quorate: waiting for the value on standard input\n'), STDIN_HINT_DELAY_MS);
  const pieces: Uint8Array[] = [];
  for await (const piece of input) {
    clearTimeout(hint);
    pieces.push(piece);
  }
  clearTimeout(hint);
  const value = Buffer.concat(pieces);
  if (value.length > 0) return value;
  const message = "no value: pass it after the key ('' for an empty value) or on standard input";
  throw new CliFailure(EXIT.usage, message);
}

/**
 * `quorate put`, `get` and `del`. Keys and values may contain any bytes, so these commands use etcd's JSON gateway, which encodes them as
 * base64. They bypass Quorate's own HTTP key API, so its limits, such as SERVICE_KEY_MAX_LEN, do not apply.
 */
import { isUtf8 } from 'node:buffer';
import { readFileSync } from 'node:fs';
import { withAdvice } from '../common/advice.js';
import { bytesOfArgument } from '../common/argument-bytes.js';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import type { Context } from '../connection/commands.js';
import type { Verdict } from '../connection/endpoints.js';

/** Delay before telling the user that the command is waiting for standard input. */
const SILENCE_MS = 1_000;

/** An error response from the JSON gateway, with its gRPC status code. */
interface GatewayFailure {
  readonly code: number;
  readonly message: string;
}

/** gRPC codes of definite rejections, such as an invalid request, a denied permission or a full store. */
const REFUSALS: ReadonlySet<number> = new Set([3, 5, 6, 7, 8, 9, 11, 12, 15, 16]);
/** The gRPC code that the CLI assumes for a response that is not in the format of etcd's JSON gateway. */
const UNIMPLEMENTED = 12;

/** Errors after which the request can be retried on another member. */
const ELSEWHERE: ReadonlySet<string> = new Set([
  'etcdserver: no leader',
  'etcdserver: too many requests',
  'etcdserver: rpc not supported for learner',
  'this member is starting',
  'too many calls under way',
]);

/** Writes a key. A string `value` is treated as a command-line argument and converted back to its original bytes. */
export async function put(context: Context, key: string, value: string | Buffer, createOnly: boolean): Promise<void> {
  const keyBytes = keyOf(key);
  const bytes = typeof value === 'string' ? bytesOfArgument(value) : value;
  const change = { request_put: { key: base64(keyBytes), value: base64(bytes) } };
  const isCreated = await (createOnly ? create : overwrite)(context, keyBytes, change);
  print(context, { ...named('key', keyBytes), created: isCreated }, isCreated ? 'created\n' : 'updated\n');
}

async function create(context: Context, key: Buffer, change: unknown): Promise<boolean> {
  const isAbsent = { key: base64(key), target: 'CREATE', result: 'EQUAL', create_revision: '0' };
  const { succeeded } = await write<{ readonly succeeded?: boolean }>(context, 'txn', {
    compare: [isAbsent],
    success: [change],
  });
  if (succeeded !== true) throw new CliFailure(EXIT.failed, 'key already exists');
  return true;
}

interface PutAnswer {
  readonly responses?: readonly { readonly response_range?: { readonly count?: string } }[];
}

/** Writes the key and returns true if it did not exist before. The existence check and the write run in one transaction. */
async function overwrite(context: Context, key: Buffer, change: unknown): Promise<boolean> {
  const count = { request_range: { key: base64(key), count_only: true } };
  const { responses = [] } = await write<PutAnswer>(context, 'txn', { success: [count, change] });
  return Number(responses[0]?.response_range?.count ?? 0) === 0;
}

export interface GetOptions {
  readonly consistency: string;
  /** Whether to print only the value's bytes, without a line break. */
  readonly raw: boolean;
}

interface GetAnswer {
  readonly kvs?: readonly { readonly value?: string }[];
}

export async function get(context: Context, key: string, options: GetOptions): Promise<void> {
  const keyBytes = keyOf(key);
  const request = { key: base64(keyBytes), serializable: options.consistency === 'serializable' };
  const [found] = (await call<GetAnswer>(context, 'range', request, readVerdict)).kvs ?? [];
  if (found === undefined) throw notFound();
  const value = Buffer.from(found.value ?? '', 'base64');
  if (context.json) {
    context.io.out(`${JSON.stringify({ ...named('key', keyBytes), ...named('value', value) })}\n`);
    return;
  }
  const shown = options.raw ? value : Buffer.concat([value, Buffer.from('\n')]);
  if (context.io.outBytes === undefined) context.io.out(shown.toString());
  // Ignore write errors here: run-program.ts reports them at exit.
  else await context.io.outBytes(shown).catch(() => {});
}

export async function del(context: Context, key: string): Promise<void> {
  const keyBytes = keyOf(key);
  const { deleted } = await write<{ readonly deleted?: string }>(context, 'deleterange', { key: base64(keyBytes) });
  if (Number(deleted ?? 0) === 0) throw notFound();
  print(context, { ...named('key', keyBytes), deleted: true }, 'deleted\n');
}

function print(context: Context, value: unknown, text: string): void {
  context.io.out(context.json ? `${JSON.stringify(value)}\n` : text);
}

/** Formats bytes for JSON output: as text if they are valid UTF-8, otherwise as base64 under a different field name. */
export function named(name: string, bytes: Buffer): Readonly<Record<string, string>> {
  return isUtf8(bytes) ? { [name]: bytes.toString() } : { [`${name}Base64`]: base64(bytes) };
}

function base64(bytes: Buffer): string {
  return bytes.toString('base64');
}

function keyOf(argument: string): Buffer {
  if (argument === '') throw new CliFailure(EXIT.usage, 'the key is empty');
  return bytesOfArgument(argument);
}

function notFound(): CliFailure {
  return new CliFailure(EXIT.notFound, 'key not found');
}

export function valueOfFile(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new CliFailure(EXIT.usage, error instanceof Error ? error.message : String(error));
  }
}

/** Reads the value from standard input. Empty input is an error, because the user probably forgot the value. */
export async function valueFrom(io: CliIo, input: AsyncIterable<Uint8Array>): Promise<Buffer> {
  const hint = setTimeout(() => io.err('quorate: waiting for the value on standard input\n'), SILENCE_MS);
  const pieces: Uint8Array[] = [];
  for await (const piece of input) {
    clearTimeout(hint);
    pieces.push(piece);
  }
  clearTimeout(hint);
  const value = Buffer.concat(pieces);
  if (value.length > 0) return value;
  const message = "no value: give it after the key ('' for an empty one) or on standard input";
  throw new CliFailure(EXIT.usage, message);
}

function write<Answer>(context: Context, method: string, request: unknown): Promise<Answer> {
  return call(context, method, request, writeVerdict);
}

async function call<Answer>(
  { endpoints }: Context,
  method: string,
  request: unknown,
  judge: (failure: GatewayFailure) => Verdict,
): Promise<Answer> {
  const { status, body } = await endpoints.call({
    method: 'POST',
    path: `/v3/kv/${method}`,
    body: request,
    isRead: judge === readVerdict,
    judge: (answer) => (answer.status === 200 ? 'final' : judge(failureOf(answer.body))),
  });
  if (status === 200) return JSON.parse(body) as Answer;
  throw new CliFailure(EXIT.failed, withAdvice(failureOf(body).message));
}

function readVerdict({ code, message }: GatewayFailure): Verdict {
  if (ELSEWHERE.has(message)) return 'elsewhere';
  return REFUSALS.has(code) ? 'final' : 'elsewhere';
}

/** Classifies a failed write. Its outcome is unknown unless the server definitely rejected it. */
function writeVerdict({ code, message }: GatewayFailure): Verdict {
  if (ELSEWHERE.has(message)) return 'elsewhere';
  return REFUSALS.has(code) ? 'final' : 'unknown';
}

function failureOf(body: string): GatewayFailure {
  try {
    const { code, message } = JSON.parse(body) as Partial<GatewayFailure>;
    if (typeof code === 'number' && typeof message === 'string') return { code, message };
  } catch {
    // The response did not come from the JSON gateway.
  }
  return { code: UNIMPLEMENTED, message: 'this is not a Quorate member' };
}

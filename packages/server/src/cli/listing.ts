/** `quorate ls`, `get --prefix`, `watch`, `export` and `import`: many keys at once. */
import { createReadStream, openSync } from 'node:fs';
import { createInterface } from 'node:readline/promises';
import { Readable } from 'node:stream';
import { type ClientStore, type KeyValue, StoreError } from '@quorate/client';
import { printable } from '../common/printable.js';
import { bytesOfArgument } from './argument-bytes.js';
import { Batches, type Entry } from './batches.js';
import type { ClientOptions } from './client-command.js';
import { CliFailure, type CliIo, EXIT } from './io.js';
import { named } from './keys.js';
import { withStore } from './with-store.js';

/** Prints the names of all keys with the prefix. */
export async function list(io: CliIo, prefix: string, options: ClientOptions): Promise<void> {
  await withStore(io, options, async (store) => {
    const found = store.kv.scan({ prefix: bytesOfArgument(prefix), keysOnly: true });
    await printLines(io, found, ({ key }) =>
      options.json === true ? JSON.stringify(named('key', key)) : printable(key.toString()),
    );
  });
}

/** Prints the key and value of every key that starts with the prefix. */
export async function getAll(
  io: CliIo,
  prefix: string,
  options: ClientOptions & { consistency: string },
): Promise<void> {
  const consistency = options.consistency === 'serializable' ? 'serializable' : 'linearizable';
  await withStore(io, options, async (store) => {
    const found = store.kv.scan({ prefix: bytesOfArgument(prefix), consistency });
    const count = await printLines(io, found, ({ key, value }) =>
      options.json === true ? JSON.stringify(pair(key, value)) : shown(key, value),
    );
    if (count === 0) throw new CliFailure(EXIT.notFound, 'no key has this prefix');
  });
}

export interface WatchCommandOptions extends ClientOptions {
  readonly prefix?: boolean;
  readonly revision?: number;
}

/** Prints changes until the program is stopped. */
export async function watch(io: CliIo, name: string, options: WatchCommandOptions): Promise<void> {
  const key = bytesOfArgument(name);
  const start = options.revision === undefined ? {} : { startRevision: options.revision };
  await withStore(io, options, async (store) => {
    const changes = options.prefix === true ? store.watch({ prefix: key, ...start }) : store.watch({ key, ...start });
    for await (const { type, keyValue } of changes) {
      const { key: changed, value, modRevision: revision } = keyValue;
      const isPut = type === 'put';
      const fields = { type, ...(isPut ? pair(changed, value) : named('key', changed)), revision };
      const text = `${type} ${isPut ? shown(changed, value) : printable(changed.toString())}`;
      io.out(`${options.json === true ? JSON.stringify(fields) : text}\n`);
    }
  });
}

/** Prints one JSON object for each key that starts with the prefix. All keys are read at the same revision. */
export async function exportKeys(io: CliIo, prefix: string, options: ClientOptions): Promise<void> {
  await withStore(io, options, async (store) => {
    const found = store.kv.scan({ prefix: bytesOfArgument(prefix) });
    const count = await printLines(io, withExpiry(store, found), ({ key, value, ttlMs, lease }) =>
      JSON.stringify({ ...pair(key, value), ttlMs, lease: lease?.toString() }),
    );
    io.err(`exported ${count} keys\n`);
  });
}

/** Number of keys whose leases are looked up concurrently. */
const LOOKUPS_MAX = 64;

/** Annotates each leased key with its remaining TTL. Skips keys whose lease has ended since the keys were read. */
async function* withExpiry(store: ClientStore, found: AsyncIterable<KeyValue>): AsyncGenerator<Entry> {
  const lookUp = async (keyValues: readonly KeyValue[]): Promise<readonly Entry[]> => {
    const ids = [...new Set(keyValues.map(({ lease }) => lease))].filter((id) => id !== 0n);
    const times = new Map(await Promise.all(ids.map(async (id) => [id, await store.leases.timeToLive(id)] as const)));
    return keyValues.flatMap(({ key, value, lease }): Entry | [] => {
      const time = times.get(lease);
      if (time === undefined) return { key, value };
      // Add one second, because the store rounds the remaining TTL down and an imported key must not expire early.
      const seconds = Math.min(time.remainingSeconds + 1, time.grantedSeconds);
      return seconds > 0 ? { key, value, lease, ttlMs: 1000 * seconds } : [];
    });
  };
  const group: KeyValue[] = [];
  for await (const keyValue of found) {
    if (group.push(keyValue) === LOOKUPS_MAX) yield* await lookUp(group.splice(0));
  }
  yield* await lookUp(group);
}

/** Output is buffered and written in chunks of about this many characters. */
const WRITE_CHARS = 64 * 1024;

/** Prints one line per key, with backpressure from standard output. Returns the number of keys. */
async function printLines<Item>(
  io: CliIo,
  found: AsyncIterable<Item>,
  lineOf: (keyValue: Item) => string,
): Promise<number> {
  let text = '';
  let count = 0;
  const write = async (): Promise<void> => {
    const bytes = Buffer.from(text);
    text = '';
    if (io.outBytes === undefined) io.out(bytes.toString());
    else await io.outBytes(bytes);
  };
  try {
    for await (const keyValue of found) {
      text += `${lineOf(keyValue)}\n`;
      count += 1;
      if (text.length >= WRITE_CHARS) await write();
    }
    if (text !== '') await write();
  } catch (error) {
    // Ignore write errors, such as a closed pipe: run-program.ts handles them at exit.
    if (error instanceof StoreError) throw error;
  }
  return count;
}

/** Imports keys in the format of `quorate export`, from a file or standard input. */
export async function importKeys(io: CliIo, file: string | undefined, options: ClientOptions): Promise<void> {
  const input = file === undefined || file === '-' ? io.input?.() : linesOf(file);
  if (input === undefined) throw new CliFailure(EXIT.usage, 'give a file, or lines on standard input');
  await withStore(io, options, async (store) => {
    const batches = new Batches(store);
    let number = 0;
    for await (const line of createInterface({ input: Readable.from(input), crlfDelay: Infinity })) {
      number += 1;
      if (line.trim() !== '') await batches.add(entryOf(line, number));
    }
    const count = await batches.end();
    io.out(options.json === true ? `${JSON.stringify({ imported: count })}\n` : `imported ${count} keys\n`);
  });
}

function linesOf(file: string): AsyncIterable<Uint8Array> {
  try {
    return createReadStream(file, { fd: openSync(file, 'r') });
  } catch (error) {
    throw new CliFailure(EXIT.usage, error instanceof Error ? error.message : String(error));
  }
}

/** Reads one exported line. */
function entryOf(line: string, number: number): Entry {
  let fields: Readonly<Record<string, unknown>> = {};
  try {
    fields = Object(JSON.parse(line)) as Readonly<Record<string, unknown>>;
  } catch {
    // Ignore invalid JSON here: the field checks below reject the line.
  }
  const [key, value] = ['key', 'value'].map((name) => {
    const [text, base64] = [fields[name], fields[`${name}Base64`]];
    if (typeof text === 'string') return Buffer.from(text);
    return typeof base64 === 'string' ? Buffer.from(base64, 'base64') : undefined;
  });
  if (key !== undefined && key.length > 0 && value !== undefined) return { key, value, ...expiryOf(fields, number) };
  const message = `line ${number} is not {"key":"…","value":"…"} as \`quorate export\` writes it; keys before it may have been imported`;
  throw new CliFailure(EXIT.failed, message);
}

function expiryOf({ ttlMs, lease }: Readonly<Record<string, unknown>>, number: number): Pick<Entry, 'ttlMs' | 'lease'> {
  if (ttlMs === undefined && lease === undefined) return {};
  if (typeof ttlMs === 'number' && Number.isSafeInteger(ttlMs) && ttlMs > 0) {
    if (lease === undefined) return { ttlMs };
    if (typeof lease === 'string' && /^-?[1-9]\d{0,19}$/.test(lease)) return { ttlMs, lease: BigInt(lease) };
  }
  const message = `line ${number} needs a positive whole number as "ttlMs", and a decimal string as "lease" if it has one; keys before it may have been imported`;
  throw new CliFailure(EXIT.failed, message);
}

function pair(key: Buffer, value: Buffer): Readonly<Record<string, string>> {
  return { ...named('key', key), ...named('value', value) };
}

function shown(key: Buffer, value: Buffer): string {
  return `${printable(key.toString())} ${printable(value.toString())}`;
}

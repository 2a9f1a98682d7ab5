/**
 * Tests a member that is low on memory. It must refuse new keys before memory runs out, and must still be able to
 * restart with its existing keys.
 */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { promisify } from 'node:util';

/** Limit of the JavaScript heap in MiB. */
const HEAP_MIB = 40;
/** The smallest heap in which a full store leaves room for requests, according to docs/reference/limits.md. */
const FILLED_HEAP_MIB = 64;
const KEY_BYTES = 20_000;
/** Number of keys to write. They do not all fit into the heap. */
const KEYS = 2_500;

const urlOf = (file: string): string => JSON.stringify(new URL(`../../src/${file}.js`, import.meta.url).href);

/**
 * A script that writes long keys until a write fails. It prints the key counts before and after, the error code and the
 * alarm state.
 */
const FILLER = `
  import { open } from ${urlOf('index')};
  const member = await open({ dir: process.argv[1] });
  const before = member.cluster.status().keys;
  let code;
  for (let from = before; from < before + ${KEYS} && code === undefined; from += 50) {
    await Promise.all(Array.from({ length: 50 }, (_, n) =>
      member.kv.put(String(from + n).padStart(${KEY_BYTES}, 'k'), '').catch((error) => { code = error.code; })));
  }
  const { keys, alarms } = member.cluster.status();
  await member.close();
  console.log(JSON.stringify({ before, keys, code, alarms: alarms.length }));
`;

interface Filled {
  readonly before: number;
  readonly keys: number;
  readonly code?: string;
  readonly alarms: number;
}

/** Runs the script with a small heap, and returns the JSON that it prints. */
async function inHeap(heapMiB: number, script: string, ...args: string[]): Promise<unknown> {
  const limit = `--max-old-space-size=${heapMiB}`;
  const run = promisify(execFile)(process.execPath, [limit, '--input-type=module', '-e', script, ...args]);
  return JSON.parse((await run).stdout);
}

function folderFor(t: TestContext): string {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-little-memory-'));
  t.after(() => rmSync(dir, { recursive: true, force: true }));
  return dir;
}

const fill = (dir: string): Promise<Filled> => inHeap(FILLED_HEAP_MIB, FILLER, dir) as Promise<Filled>;

test('writing long keys raises the NOSPACE alarm before the heap is full', async (t) => {
  const dir = folderFor(t);
  const first = await fill(dir);
  assert.deepEqual({ ...first, keys: 0 }, { before: 0, keys: 0, code: 'no-space', alarms: 1 });
  assert.ok(first.keys > 300 && first.keys * KEY_BYTES < FILLED_HEAP_MIB * 1024 * 1024, `${first.keys} keys`);
  const again = await fill(dir);
  assert.deepEqual(again, { before: first.keys, keys: first.keys, code: 'no-space', alarms: 1 });
});

/**
 * A script that writes and deletes more keys than the heap can hold, and never takes a snapshot. It prints the
 * revision.
 */
const CHURNER = `
  import { open } from ${urlOf('index')};
  const member = await open({ dir: process.argv[1], snapshotLogBytesMin: 2 ** 30, quotaBytes: -1 });
  for (let from = 0; from < Number(process.argv[2]); from += 50) {
    const keys = Array.from({ length: 50 }, (_, n) => String(from + n).padStart(${KEY_BYTES}, 'k'));
    await Promise.all(keys.map((key) => member.kv.put(key, '')));
    const operation = { kind: 'delete', key: 'k', rangeEnd: 'l', returnPrevious: false };
    await member.kv.compact((await member.servedKv(undefined).execute({ operation })).revision);
  }
  const { revision } = member.cluster.status();
  await member.close();
  console.log(revision);
`;

test('a member can restart even if the deleted keys in its log would not fit in the heap', async (t) => {
  const dir = folderFor(t);
  const revision = 1 + KEYS + KEYS / 50;
  assert.equal(await inHeap(HEAP_MIB, CHURNER, dir, String(KEYS)), revision);
  assert.equal(await inHeap(HEAP_MIB, CHURNER, dir, '0'), revision);
});

const TINY_PUTS = 200_000;

/** A script that writes many tiny log entries for one key. It prints the revision. */
const OVERWRITER = `
  import { open } from ${urlOf('index')};
  const member = await open({ dir: process.argv[1] });
  for (let from = 0; from < Number(process.argv[2]); from += 1_000) {
    await Promise.all(Array.from({ length: 1_000 }, () => member.kv.put('k', '')));
  }
  const { revision } = member.cluster.status();
  await member.close();
  console.log(revision);
`;

/**
 * A script that prints by how many MiB the live heap has grown when Raft takes the first recovered entry. V8 may give
 * up at three quarters of a small heap's limit, so a limit alone cannot measure that.
 */
const RESTARTER = `
  import { setFlagsFromString } from 'node:v8';
  import { runInNewContext } from 'node:vm';
  import { open } from ${urlOf('index')};
  import { PackedEntries } from ${JSON.stringify(new URL('log/packed-entries.js', import.meta.resolve('@quorate/raft')).href)};
  setFlagsFromString('--expose-gc');
  const liveMib = () => (runInNewContext('gc')(), process.memoryUsage().heapUsed / 2 ** 20);
  const [before, { push }] = [liveMib(), PackedEntries.prototype];
  PackedEntries.prototype.push = function (entry) {
    console.log(liveMib() - before);
    (PackedEntries.prototype.push = push).call(this, entry);
  };
  await (await open({ dir: process.argv[1] })).close();
`;

test('a member can restart even if its log entries would not all fit in the heap at once', async (t) => {
  const dir = folderFor(t);
  assert.equal(await inHeap(HEAP_MIB, OVERWRITER, dir, String(TINY_PUTS)), 1 + TINY_PUTS);
  assert.equal(await inHeap(HEAP_MIB, OVERWRITER, dir, '0'), 1 + TINY_PUTS);
  const grownMib = (await inHeap(HEAP_MIB, RESTARTER, dir)) as number;
  assert.ok(grownMib < 6, `${grownMib} MiB`);
});

const TRANSACTIONS = 110_000;

/**
 * A script that fills a store, using transactions of two puts each. It then loads the store's snapshot into a second
 * store. Both stores stay in memory, as on a follower that installs a snapshot.
 */
const LOADER = `
  import { nodePlatform } from ${JSON.stringify(import.meta.resolve('@quorate/io/node'))};
  import { putOf, StateMachine } from ${JSON.stringify(import.meta.resolve('@quorate/state-machine'))};
  const store = new StateMachine(nodePlatform);
  for (let n = 0; n < ${TRANSACTIONS}; n++) {
    const success = [putOf('b' + n, new Uint8Array(1)), putOf('a' + n, new Uint8Array(1))];
    store.apply({ operation: { kind: 'txn', compares: [], success, failure: [] } });
  }
  const loader = StateMachine.loader(nodePlatform);
  const chunks = store.freeze().chunks();
  for (let chunk; (chunk = chunks.next(65_536)); ) loader.push(chunk);
  console.log(JSON.stringify([loader.finish().revision, store.revision]));
`;

test('a snapshot with a history of many transactions loads within a small heap limit', async () => {
  assert.deepEqual(await inHeap(HEAP_MIB, LOADER), [1 + TRANSACTIONS, 1 + TRANSACTIONS]);
});

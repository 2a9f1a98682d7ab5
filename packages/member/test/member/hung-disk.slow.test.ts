/**
 * Tests a member whose disk hangs. close() must still return, a failing start must still report its error, and the data
 * directory must stay locked against other members.
 */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import fs, { mkdtempSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, afterEach, describe, it, mock } from 'node:test';
import { DiskHangDetector } from '@quorate/io/node';
import { waitUntil } from '@quorate/testkit';
import { open } from '../../src/index.js';

const TIMEOUT_MS = 300;

const folders: string[] = [];

function folder(): string {
  const made = mkdtempSync(path.join(tmpdir(), 'quorate-hung-'));
  folders.push(made);
  return made;
}

after(() => {
  for (const made of folders) rmSync(made, { recursive: true, force: true });
});

let held: (() => void)[] = [];

/** Makes all further writes hang. */
function hang(method: 'write' | 'fsync' = 'write'): void {
  const write = fs[method] as (...call: unknown[]) => void;
  mock.method(fs, method, (...call: unknown[]) => held.push(() => Reflect.apply(write, fs, call)));
  syncBuiltinESMExports();
}

function release(): void {
  mock.restoreAll();
  syncBuiltinESMExports();
  for (const write of held) write();
  held = [];
}

afterEach(release);

const turnOfTheLoop = (): Promise<void> => new Promise((resolve) => void setImmediate(resolve));

/** Tries again until the directory is free. */
async function openLater(dir: string): Promise<Awaited<ReturnType<typeof open>>> {
  for (;;) {
    try {
      return await open({ dir });
    } catch (error) {
      assert.match(String(error), /already open in this process/);
      await turnOfTheLoop();
    }
  }
}

describe('disk stalls', () => {
  for (const [method, operation, file] of [
    ['write', 'write', /^wal\//],
    ['fsync', 'sync', /^lock-/],
  ] as const) {
    it(`${method === 'write' ? 'a busy' : 'an idle'} member reports a stalled ${operation} and the disk's recovery`, async (t) => {
      const dir = folder();
      const events = new Map<string, Readonly<Record<string, unknown>>>();
      const member = await open({
        dir,
        awaitDisk: 'never',
        diskTimeoutMs: 200,
        trace: { event: (name, data) => void events.set(name, data) },
      });
      t.after(() => member.close());
      await member.kv.put('a', '1');
      hang(method);
      const put = method === 'write' && member.kv.put('a', '2');
      // A loaded machine may report other operations too.
      const isNamed = (event: string): boolean => held.length > 0 && file.test(String(events.get(event)?.['file']));
      await waitUntil(() => isNamed('disk-hangs'), 'the report');
      const { milliseconds, file: _file, ...named } = events.get('disk-hangs') ?? {};
      assert.deepEqual(named, { directory: dir, operation });
      assert.ok(Number(milliseconds) >= 200);
      events.clear();
      release();
      await put;
      await waitUntil(() => events.has('disk-recovered'), 'the recovery');
    });
  }

  it('a stalled disk is reported once per minute, and a process pause is not reported as a stall', () => {
    let nowMs = 0;
    const events: string[] = [];
    const watch = new DiskHangDetector({ nowMs: () => nowMs });
    watch.start({
      directory: '/data',
      timeoutMs: 1000,
      trace: { event: (name) => void events.push(`${name} ${nowMs}`) },
      probe: () => {},
    });
    const paused = watch.begin('write', 'wal/1');
    nowMs = 5000;
    watch.check();
    watch.end(paused);
    const hung = watch.begin('write', 'wal/1');
    for (; nowMs < 70_000; nowMs += 100) watch.check();
    assert.deepEqual(watch.hang, { operation: 'write', milliseconds: 65_000 });
    watch.end(hung);
    assert.equal(watch.hang, undefined);
    assert.deepEqual(events, ['disk-hangs 6000', 'disk-hangs 66000', 'disk-recovered 70000']);
  });

  it('[D2] close() stops waiting for a stalled disk, but leaves the data directory locked', {
    timeout: 30_000,
  }, async () => {
    const dir = folder();
    const member = await open({ dir });
    await member.kv.put('a', '1');
    hang();
    const put = assert.rejects(member.kv.put('a', '2'), { outcome: 'unknown' });
    while (held.length === 0) await turnOfTheLoop();
    await member.close({ timeoutMs: TIMEOUT_MS });
    assert.equal(held.length, 1, 'the write has not come back');
    await put;
    assert.equal(await member.stopped, undefined);
    await assert.rejects(open({ dir }), { code: 'data-folder', message: /already open in this process/ });
    release();
    // The directory stays locked until the hung write has finished, so retry until the directory can be opened.
    const next = await openLater(dir);
    assert.equal((await next.kv.get('a'))?.value.toString(), '2');
    await next.close();
  });

  it('[D2] open() reports a startup failure even if the disk is stalled', { timeout: 30_000 }, async () => {
    const dir = folder();
    await (await open({ dir })).close();
    const taken = createServer();
    await new Promise<void>((resolve) => void taken.listen(0, '127.0.0.1', resolve));
    const { port } = taken.address() as { port: number };
    // Make the disk hang when the member saves its vote. Delay the DNS lookup until then, so that the member fails to
    // listen on its port while the disk hangs.
    const trace = { event: (name: string): void => void (name === 'role' && hang()) };
    mock.method(dns, 'lookup', (_host: string, ...rest: ((error: null, address: string, family: number) => void)[]) => {
      const answer = (): void => {
        if (held.length > 0) rest.at(-1)?.(null, '127.0.0.1', 4);
        else setImmediate(answer);
      };
      answer();
    });
    try {
      await assert.rejects(open({ dir, trace, peer: { listen: `localhost:${port}` } }), /cannot listen/);
      assert.equal(held.length, 1, 'the write has not come back');
    } finally {
      taken.close();
    }
    await assert.rejects(open({ dir }), { code: 'data-folder', message: /already open in this process/ });
    release();
    await (await openLater(dir)).close();
  });
});

/**
 * Tests a member whose disk hangs. close() must still return, a failing start must still report its error, and the data directory must stay
 * locked against other members.
 */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import fs, { mkdtempSync, rmSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, afterEach, describe, it, mock } from 'node:test';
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
function hang(): void {
  const write = fs.write as (...call: unknown[]) => void;
  mock.method(fs, 'write', (...call: unknown[]) => held.push(() => Reflect.apply(write, fs, call)));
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

describe('a disk that hangs', () => {
  it('[D2] delays close() only for a while, and keeps the directory locked', { timeout: 30_000 }, async () => {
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

  it('[D2] delays a failing start only for a while', { timeout: 30_000 }, async () => {
    const dir = folder();
    await (await open({ dir })).close();
    const taken = createServer();
    await new Promise<void>((resolve) => void taken.listen(0, '127.0.0.1', resolve));
    const { port } = taken.address() as { port: number };
    // Make the disk hang when the member saves its vote. Delay the DNS lookup until then, so that the member fails to listen on its port
    // while the disk hangs.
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

/**
 * Tests how an embedded member copes with its host program: a busy event loop, a new working directory and fake timers.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it, mock } from 'node:test';
import { STEADY_ELECTION_MS } from '@quorate/testkit/common/waiting';
import { type Member, open, openStandalone } from '../../src/index.js';

const root = mkdtempSync(path.join(tmpdir(), 'quorate-process-'));
after(() => rmSync(root, { recursive: true, force: true }));

function alone(dir: string): Promise<Member> {
  return open({ dir, heartbeatMs: 20, electionMs: STEADY_ELECTION_MS });
}

describe('a program that embeds a member', () => {
  for (const [kind, start] of [
    ['on disk', () => alone(path.join(root, 'loop'))],
    ['in memory', () => Promise.resolve(openStandalone())],
  ] as const) {
    it(`still runs its timers while it reads from the member in a tight loop (${kind})`, async () => {
      const member = await start();
      await member.ready();
      const over = new AbortController();
      setTimeout(() => over.abort(), 20);
      while (!over.signal.aborted) await member.kv.get('flag', { consistency: 'serializable' });
      await member.close();
    });
  }

  it('can change its working directory while a member with a relative path is running', async () => {
    const before = process.cwd();
    process.chdir(root);
    try {
      const member = await alone('relative');
      process.chdir(tmpdir());
      // Write enough to make the member create a new log file, now that the working directory has changed.
      const value = Buffer.alloc(1024 * 1024);
      for (let n = 0; n < 70; n += 1) await member.kv.put('key', value);
      await member.close();
      assert.ok(readdirSync(path.join(root, 'relative', 'wal')).length > 0);
    } finally {
      process.chdir(before);
    }
  });

  it('can use the member while timers and the clock are mocked', async () => {
    mock.timers.enable();
    try {
      const first = await open({ dir: path.join(root, 'a'), name: 'a', peer: { listen: '127.0.0.1:0' } });
      await first.kv.put('a', 'b');
      const second = await open({
        dir: path.join(root, 'b'),
        name: 'b',
        peer: { listen: '127.0.0.1:0' },
        join: (request) => first.cluster.join(request),
      });
      assert.equal((await second.kv.get('a'))?.value.toString(), 'b');
      await second.close();
      await first.close();
    } finally {
      mock.timers.reset();
    }
  });
});

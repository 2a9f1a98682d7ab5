/** Tests a member's looks at a bucket that is slow, or that only seems so to a busy process. Time is virtual. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { BucketError } from '../src/common/errors.js';
import { markName, questionName, readRunNotes } from '../src/format/owner-notes.js';
import { BackupOwner } from '../src/owner/owner.js';
import { withQuietRetries } from '../src/owner/times.js';
import { inMemory } from './history.js';

const IDS = { clusterId: 1, memberId: 2 };

/** An owner whose event loop takes `turnMs` for each iteration, and whose requests take `turns` iterations. */
async function started() {
  const { archive, bucket } = inMemory();
  const pace = { turnMs: 50, turns: 1 };
  const timers = new Map<() => void, number>();
  const responses = new Map<() => void, number>();
  let nowMs = 0;
  const timer = (run: () => void) => ({
    start: (delayMs: number) => void timers.set(run, nowMs + delayMs),
    stop: () => void timers.delete(run),
  });
  /** Requests that fail, as `operation folder`. */
  const failing = new Map<string, BucketError>();
  bucket.intercept = (operation, name, perform) => {
    const error = failing.get(`${operation} ${name.split('/')[1]}`);
    if (error !== undefined) return Promise.reject(error);
    return new Promise((resolve) => responses.set(() => resolve(perform()), pace.turns));
  };
  const pass = async (forMs: number, check = (): void => {}): Promise<void> => {
    for (const endMs = nowMs + forMs; nowMs < endMs; check()) {
      nowMs += pace.turnMs;
      for (const [run, dueMs] of Array.from(timers)) if (dueMs <= nowMs && timers.delete(run)) run();
      for (const [respond, turns] of Array.from(responses)) {
        if (turns > 1) responses.set(respond, turns - 1);
        else if (responses.delete(respond)) respond();
      }
      await setImmediate();
    }
  };

  const wallClock = { dateMs: () => nowMs, uptimeMs: () => 0 };
  const owner = new BackupOwner(
    withQuietRetries({ archive, clock: { nowMs: () => nowMs }, wallClock, loop: { timer } }),
    IDS,
    { usesBackup: () => true },
  );
  void owner.look();
  await pass(1_000);
  const reading = readRunNotes(archive);
  await pass(100);
  const run = (await reading)[0]?.run ?? '';
  const write = (name: string) => bucket.files.set(name, Uint8Array.of(10));
  return { owner, failing, pace, pass, run, write, files: bucket.files };
}

test('a busy process does not serve while a question waits for its answer', async () => {
  const { owner, pace, pass, run, write, files } = await started();
  Object.assign(pace, { turnMs: 1_000, turns: 8 });
  write(questionName(run));
  await pass(14_000);
  assert.deepEqual([owner.mustLook, files.size], [true, 2]);
  await pass(40_000);
  assert.deepEqual([files.has(run), files.size], [false, 1]);
});

test('a slow bucket does not keep a member from serving, nor from seeing that it was replaced', async () => {
  const { owner, pace, pass, run, write } = await started();
  pace.turns = 5_000 / pace.turnMs;
  await pass(30_000, () => assert.equal(owner.mustLook, false));
  write(questionName(run));
  write(markName(IDS.clusterId, 7));
  await pass(20_000);
  assert.equal(owner.isReplaced, true);
});

test('a member stops at its mark, even if the rest of that look fails', async () => {
  const { owner, failing, pass, run, write } = await started();
  let halts = 0;
  owner.watch(() => (halts += 1));
  failing.set('list runs', new BucketError('denied', 'no'));
  write(questionName(run));
  write(markName(IDS.clusterId, 7));
  await pass(6_000);
  assert.equal(halts, 1);
});

test('a member goes on answering while its deletions fail', async () => {
  const { failing, pass, run, write, files } = await started();
  failing.set('delete runs', new BucketError('unavailable', 'later'));
  write(questionName(run));
  await pass(6_000);
  const answer = [...files.keys()].at(-1) ?? '';
  assert.ok(!answer.startsWith(run));
  write(questionName(answer));
  await pass(6_000);
  assert.equal(files.size, 5);
});

/** Tests when a client repeats a write, and under which number. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type AttemptFailure, RequestIdIssuer } from '../../src/index.js';

const LOST: AttemptFailure = { kind: 'unknown', isTransient: true };
const UNSUPPORTED: AttemptFailure = { kind: 'unsupported' };
const sessionLost = (openingMs: number): AttemptFailure => ({ kind: 'session-lost', openingMs });

function world(): { readonly numbering: RequestIdIssuer; readonly pass: (ms: number) => void } {
  let nowMs = 0;
  const numbering = new RequestIdIssuer({ nowMs: () => nowMs, dateMs: () => 1_000_000 + nowMs });
  return { numbering, pass: (ms) => void (nowMs += ms) };
}

test('a write with an unknown outcome is retried with the same request id', () => {
  const { numbering } = world();
  const first = numbering.begin();
  const { requestId } = first;
  assert.equal(first.failed(LOST), 'retry');
  numbering.begin().end();
  const third = numbering.begin();
  assert.deepEqual([first.requestId, third.requestId?.number, third.requestId?.lowest], [requestId, 2, 0]);
  first.end();
  assert.equal(third.requestId?.lowest, 2);
});

test("a write's outcome stays unknown if its response is lost and the retry is refused", () => {
  const verdicts = [{ kind: 'final' }, { kind: 'refused', isTransient: false }, sessionLost(5), UNSUPPORTED] as const;
  const afterLoss = verdicts.map((setback) => {
    const write = world().numbering.begin();
    write.failed(LOST);
    return write.failed(setback);
  });
  assert.deepEqual(afterLoss, ['fail', 'unknown', 'unknown', 'unknown']);
});

test('a write is not retried after a lost response if the server does not support request ids', () => {
  const { numbering, pass } = world();
  const write = numbering.begin();
  assert.deepEqual([write.failed(UNSUPPORTED), write.requestId, write.failed(LOST)], ['resend', undefined, 'unknown']);
  let probes = 0;
  for (let step = 0; step < 6_000; step++) {
    pass(10);
    const next = numbering.begin();
    if (next.requestId !== undefined) probes += Number(next.failed(UNSUPPORTED) === 'resend');
    next.end();
  }
  assert.equal(probes, 9);
  pass(60_000);
  numbering.begin().succeeded();
  assert.ok(numbering.begin().isDeduplicated);
});

test('a write is resent with a new session when the cluster no longer knows the old session', () => {
  const { numbering, pass } = world();
  const [one, other] = [numbering.begin(), numbering.begin()];
  for (const write of [one, other]) assert.equal(write.failed(sessionLost(7_000_000)), 'resend');
  assert.deepEqual([one.requestId?.sinceMs, one.requestId?.session], [7_000_000, other.requestId?.session]);
  one.failed(sessionLost(7_000_000));
  one.failed(sessionLost(7_000_000));
  assert.equal(one.requestId, undefined);
  pass(400_000);
  assert.equal(numbering.begin().requestId?.sinceMs, 7_400_000);
});

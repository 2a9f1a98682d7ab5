/** Tests when a client repeats a write, and under which number. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { Numbering, type Setback } from '../../src/index.js';

const LOST: Setback = { kind: 'unknown', isPassing: true };
const UNSUPPORTED: Setback = { kind: 'unsupported' };
const sessionLost = (openingMs: number): Setback => ({ kind: 'session-lost', openingMs });

function world(): { readonly numbering: Numbering; readonly pass: (ms: number) => void } {
  let nowMs = 0;
  const numbering = new Numbering({ nowMs: () => nowMs, dateMs: () => 1_000_000 + nowMs });
  return { numbering, pass: (ms) => void (nowMs += ms) };
}

test('a write in doubt keeps its number, and holds back the lowest number of later writes', () => {
  const { numbering } = world();
  const first = numbering.begin();
  const { ticket } = first;
  assert.equal(first.failed(LOST), 'retry');
  numbering.begin().end();
  const third = numbering.begin();
  assert.deepEqual([first.ticket, third.ticket?.number, third.ticket?.lowest], [ticket, 2, 0]);
  first.end();
  assert.equal(third.ticket?.lowest, 2);
});

test('after a lost response, only the recorded error ends a write for certain', () => {
  const verdicts = [{ kind: 'final' }, { kind: 'refused', isPassing: false }, sessionLost(5), UNSUPPORTED] as const;
  const afterLoss = verdicts.map((setback) => {
    const write = world().numbering.begin();
    write.failed(LOST);
    return write.failed(setback);
  });
  assert.deepEqual(afterLoss, ['fail', 'unknown', 'unknown', 'unknown']);
});

test('a write without a ticket is never repeated, and the client asks again ever more rarely', () => {
  const { numbering, pass } = world();
  const write = numbering.begin();
  assert.deepEqual([write.failed(UNSUPPORTED), write.ticket, write.failed(LOST)], ['resend', undefined, 'unknown']);
  let probes = 0;
  for (let step = 0; step < 6_000; step++) {
    pass(10);
    const next = numbering.begin();
    if (next.ticket !== undefined) probes += Number(next.failed(UNSUPPORTED) === 'resend');
    next.end();
  }
  assert.equal(probes, 9);
  pass(60_000);
  numbering.begin().succeeded();
  assert.ok(numbering.begin().isRecognised);
});

test("a refused first attempt begins one new session at the cluster's date, and at last goes without", () => {
  const { numbering, pass } = world();
  const [one, other] = [numbering.begin(), numbering.begin()];
  for (const write of [one, other]) assert.equal(write.failed(sessionLost(7_000_000)), 'resend');
  assert.deepEqual([one.ticket?.sinceMs, one.ticket?.session], [7_000_000, other.ticket?.session]);
  one.failed(sessionLost(7_000_000));
  one.failed(sessionLost(7_000_000));
  assert.equal(one.ticket, undefined);
  pass(400_000);
  assert.equal(numbering.begin().ticket?.sinceMs, 7_400_000);
});

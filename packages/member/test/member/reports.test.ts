/**
 * Tests what a member remembers and measures for its reports. The server's tests of the web page cover their exchange.
 */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { type Clock, noTrace } from '@quorate/io';
import { EVENTS_MAX, Journal, LEADERSHIPS_MAX } from '../../src/member/reports/journal.js';
import { decodeReport, decodeReportRequest } from '../../src/member/reports/report.js';
import { RequestTimes } from '../../src/member/reports/request-times.js';

function clockAt(time: { ms: number }): Clock {
  return { nowMs: () => time.ms };
}

test('the event journal keeps a limited number of events and leader changes', () => {
  const journal = new Journal(clockAt({ ms: 0 }), noTrace);
  for (let term = 1; term <= 1000; term += 1) journal.event('role', { role: 'leader', term, leader: 1 });
  assert.equal(journal.eventsAfter(0).length, EVENTS_MAX);
  assert.equal(journal.leaderships().length, LEADERSHIPS_MAX);
  assert.deepEqual(journal.eventsAfter(999), [{ number: 1000, name: 'role', data: { term: 1000 }, agoMs: 0 }]);
});

test('frequent snapshots do not evict other events from the journal', () => {
  const journal = new Journal(clockAt({ ms: 0 }), noTrace);
  journal.event('role', { role: 'leader', term: 2, leader: 1 });
  for (let index = 1; index <= EVENTS_MAX; index += 1) journal.event('snapshot-end', { index, bytes: 1 });
  const kept = journal.eventsAfter(0).map(({ number, name }) => `${number} ${name}`);
  assert.deepEqual(kept, ['1 role', `${EVENTS_MAX + 1} snapshot-end`]);
});

test('the event journal omits paths and addresses from the events it stores', () => {
  const passed: string[] = [];
  const journal = new Journal(clockAt({ ms: 0 }), { event: (name) => void passed.push(name) });
  journal.event('tls-refused', { remote: '10.0.0.1:1', reason: 'unknown CA' });
  journal.event('certificates-refused', { reason: '/etc/secret.pem cannot be read' });
  assert.deepEqual(journal.eventsAfter(0), [{ number: 1, name: 'certificates-refused', data: {}, agoMs: 0 }]);
  assert.deepEqual(passed, ['tls-refused', 'certificates-refused']);
});

test('the event journal uses the last loss of contact with a leader as the end time of its leadership', () => {
  const time = { ms: 0 };
  const journal = new Journal(clockAt(time), noTrace);
  for (const [term, leader] of [
    [2, 7],
    [2, 0],
    [2, 7],
    [2, 0],
    [3, 0],
    [3, 8],
  ] as const) {
    journal.event('role', { role: 'follower', term, leader });
    time.ms += 10;
  }
  assert.deepEqual(journal.leaderships(), [
    { term: 2, leaderId: 7, fromAgoMs: 60, toAgoMs: 30 },
    { term: 3, leaderId: 8, fromAgoMs: 10, toAgoMs: undefined },
  ]);
});

test('request latency is sampled only while reports are being requested', () => {
  const time = { ms: 0 };
  const times = new RequestTimes(clockAt(time));
  const run = (count: number): number => {
    let timed = 0;
    for (let index = 0; index < count; index += 1) {
      const ended = times.begin();
      time.ms += 0.01;
      ended?.();
      if (ended !== undefined) timed += 1;
    }
    return timed;
  };
  assert.equal(run(1000), 0);
  times.report();
  assert.equal(run(10), 10);
  assert.ok(run(100_000) < 1100);
  assert.ok(Math.abs((times.report().cumulative.at(-1) ?? 0) - 100_010) <= 200);
  time.ms += 5001;
  assert.equal(run(100_000), 0);
});

test('a malformed report or report request is ignored', () => {
  for (const text of ['', '{', 'null', '{"run":1}']) {
    assert.equal(decodeReport(Buffer.from(text)), undefined);
    assert.equal(decodeReportRequest(Buffer.from(text)), undefined);
  }
});

import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseCron, storedTimesAfter } from '@quorate/recipes/cron/cron';
import { Cron } from 'croner';

const NOW_MS = Date.parse('2030-01-01T02:00:00Z');

test('a stored pattern of any form has the next run that its schedule has', () => {
  const patterns = [
    '0 3 * * *',
    ' 0\t23 31 12 * ',
    '15 0 3 * * *',
    '0 0 29 2 +1',
    '0 0 0 1 1 * 2999',
    '0 0 23 31 12 * 2029,2031',
    '0 0 0 1 1 * */7',
    '0 0 0 1 1 * 2020',
    '@monthly',
    '2999-01-01T00:00:00',
  ];
  for (const timezone of ['UTC', 'America/Los_Angeles', 'Pacific/Kiritimati']) {
    for (const pattern of patterns) {
      const next = new Cron(pattern, { timezone }).nextRun(new Date(NOW_MS))?.getTime();
      assert.deepEqual(storedTimesAfter(pattern, timezone, [NOW_MS]), [next], `${pattern} in ${timezone}`);
    }
  }
});

test('a failure of the cron library is not blamed on the pattern', (t) => {
  assert.match(String(storedTimesAfter('soon', 'UTC', [NOW_MS])), /^the pattern is invalid/);
  assert.match(String(storedTimesAfter('0 3 * * *', 'Mars/Olympus', [NOW_MS])), /its time zone$/);

  t.mock.method(Cron.prototype, 'nextRun', () => {
    throw new TypeError('out of order');
  });
  assert.equal(
    storedTimesAfter('0 3 * * *', 'UTC', [NOW_MS]),
    'the library croner failed to compute the next run: out of order',
  );
});

test('a schedule keeps no parsed pattern between its runs', (t) => {
  const { mock } = t.mock.method(Cron.prototype, 'nextRun');
  const nextTime = parseCron('0 3 * * *', 'UTC');
  assert.equal(nextTime(NOW_MS), NOW_MS + 3_600_000);
  assert.equal(nextTime(NOW_MS + 3_600_000), NOW_MS + 25 * 3_600_000);
  assert.equal(new Set(mock.calls.map((call) => call.this)).size, mock.callCount());
});

test('each time of a list runs once in the nights in which summer time begins and ends', () => {
  const nextTime = parseCron('30 2,14 * * *', 'Europe/Berlin');
  for (const times of [
    ['2030-03-30T13:30', '2030-03-31T01:00', '2030-03-31T12:30'],
    ['2030-10-26T12:30', '2030-10-27T00:30', '2030-10-27T13:30'],
  ]) {
    const dates = times.map((time) => Date.parse(`${time}Z`));
    assert.deepEqual(dates.slice(0, -1).map(nextTime), dates.slice(1));
  }
});

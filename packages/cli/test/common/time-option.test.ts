/** Tests how the time of `--at` is read and printed. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { formatLocalTime, parsePastTime } from '../../src/common/time-option.js';

const NOW_MS = Date.parse('2026-12-01T23:30:00Z');

/** Other test files may share this process, so the zone is put back before the turn ends. */
function inBerlin(check: () => void): void {
  const zone = process.env['TZ'];
  process.env['TZ'] = 'Europe/Berlin';
  try {
    check();
  } finally {
    if (zone === undefined) delete process.env['TZ'];
    else process.env['TZ'] = zone;
  }
}

test('times are parsed in the local zone by default and round-trip through formatting', () => {
  inBerlin(() => {
    for (const [text, expected] of [
      ['0:03', '2026-12-02T00:03:00+01:00'],
      ['yesterday 14:03:20', '2026-12-01T14:03:20+01:00'],
      ['14:03 UTC', '2026-12-01T15:03:00+01:00'],
      ['2026-07-01 14:03', '2026-07-01T14:03:00+02:00'],
      ['2026-07-01T14:03:20.1239Z', '2026-07-01T16:03:20.123+02:00'],
      ['2026-07-01T14:03-0530', '2026-07-01T21:33:00+02:00'],
      ['2026-10-25 02:30+01', '2026-10-25T02:30:00+01:00'],
      ['10m ago', '2026-12-02T00:20:00+01:00'],
      ['1d1h30m ago', '2026-11-30T23:00:00+01:00'],
    ] as const) {
      const dateMs = parsePastTime(text, NOW_MS);
      assert.equal(formatLocalTime(dateMs), expected);
      assert.equal(dateMs, Date.parse(expected));
      assert.equal(parsePastTime(expected, NOW_MS), dateMs);
    }
  });
});

test('malformed, nonexistent, ambiguous and future times are each rejected with a specific error', () => {
  inBerlin(() => {
    for (const [text, cause] of [
      ['', /Expected a time such as 14:03/],
      ['ago', /Expected a time such as 14:03/],
      ['10 ago', /Expected a time such as 14:03/],
      ['-5m ago', /Expected a time such as 14:03/],
      ['99999d ago', /Expected a time such as 14:03/],
      ['2026-07-01', /Expected a time such as 14:03/],
      ['14:03.5', /Expected a time such as 14:03/],
      ['2026-02-30 10:00', /date or time does not exist/],
      ['yesterday 24:00', /date or time does not exist/],
      ['2026-03-29 02:30', /does not exist in the local time zone/],
      ['2026-10-25 02:30', /twice in the local time zone because of a clock change: add \+02:00 or \+01:00/],
      ['14:03', /2026-12-02T14:03:00\+01:00 is in the future: it is now 2026-12-02T00:30:00\+01:00/],
    ] as const) {
      assert.throws(() => parsePastTime(text, NOW_MS), cause, text);
    }
  });
});

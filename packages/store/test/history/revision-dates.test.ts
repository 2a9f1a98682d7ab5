/** The record of when each revision was applied. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { RevisionDates } from '../../src/history/revision-dates.js';

test('a revision has the second in which it was noted, and none if it was not noted', () => {
  const dates = new RevisionDates();
  dates.note(5, 6, 10_200);
  dates.note(7, 7, 10_900);
  dates.note(8, 8, 13_000);
  dates.note(11, 11, 13_500);
  assert.deepEqual(
    [4, 5, 7, 8, 9, 11, 12].map((revision) => dates.dateOf(revision)),
    [undefined, 10_000, 10_000, 13_000, undefined, 13_000, undefined],
  );
});

test('a date has a revision unless a revision without a date may have been current', () => {
  const dates = new RevisionDates();
  dates.note(5, 7, 10_200);
  dates.note(8, 8, 13_000);
  dates.note(11, 11, 20_000);
  assert.deepEqual(
    [9_999, 10_000, 12_999, 15_000, 25_000].map((dateMs) => dates.revisionAt(dateMs, 11)),
    [undefined, 7, 7, undefined, 11],
  );
  assert.equal(dates.revisionAt(25_000, 12), undefined);
});

test('the record forgets its oldest dates', () => {
  const dates = new RevisionDates();
  for (let revision = 1; revision <= 70_000; revision++) dates.note(revision, revision, 1000 * revision);
  assert.deepEqual([dates.dateOf(16_384), dates.dateOf(16_385)], [undefined, 16_385_000]);
});

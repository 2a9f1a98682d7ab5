/** Several timelines in one prefix: the choice of one, moments before a branch, and pruning. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { BucketError } from '../src/common/errors.js';
import type { Archive } from '../src/format/archive.js';
import {
  flagDamagedFile,
  flagSuspectBackup,
  recordAutoBranch,
  recordLogEnd,
  recordUnprovenOrigin,
} from '../src/format/notes.js';
import { markName } from '../src/format/owner-notes.js';
import type { TimelineRecord } from '../src/format/records.js';
import { readCatalog, readTimelines } from '../src/read/catalog.js';
import { listFullBackups } from '../src/read/full-backups.js';
import { chooseTimeline, inheritedSuspectBackups, otherTimelines } from '../src/read/lineage.js';
import { checkRestorable } from '../src/read/restorable.js';
import { deleteTimeline, planPrune, planRetention, verifyRetentionPlan } from '../src/retention.js';
import { at, id, inMemory, LATEST, momentAt, OTHER_KEY, restore, timelineOf, Writer } from './history.js';

/** A timeline that began at `second`, from its parent's entry `index`. */
function childOf(parent: string, digit: string, second: number, index: number, lastIndex = 20): TimelineRecord {
  return timelineOf(digit, {
    parent: { timeline: id(parent), index, lastIndex },
    clusterId: 1_000 + Number(digit),
    timeMs: second * 1000,
    revision: 2 * second,
  });
}

/** Writes a full at the timeline's start, and 20 entries. Returns the name of the last file. */
async function fill(archive: Archive, timeline: TimelineRecord): Promise<string> {
  const writer = new Writer(archive, 'a', timeline);
  const start = timeline.timeMs / 1000;
  await writer.full(start);
  await writer.log(start + 1, start + 10);
  return writer.log(start + 11, start + 20);
}

async function withChild(): Promise<ReturnType<typeof inMemory> & { readonly parentsLast: string }> {
  const made = inMemory();
  const parentsLast = await fill(made.archive, timelineOf('1'));
  await fill(made.archive, childOf('1', '2', 100, 10));
  return { ...made, parentsLast };
}

test('a backup location is reported as empty only if it contains no timelines', async () => {
  const { archive, bucket } = inMemory();
  for (const name of ['README', '0/x', 'other/timelines/x.json', 'timelines/notes']) {
    await bucket.put(name, Uint8Array.of(1));
  }
  await assert.rejects(restore(archive), { kind: 'empty' });
  const full = await new Writer(archive).full(1, false);
  await assert.rejects(restore(archive), {
    kind: 'missing',
    file: `${full}/done`,
    message: /no earlier moment can be restored/,
  });
});

test('a restore uses the parent timeline only for targets before the child timeline began', async () => {
  const { archive } = await withChild();
  assert.deepEqual((await restore(archive)).span, [100, 120]);
  for (const second of [5, 15]) {
    assert.deepEqual((await restore(archive, at(second))).span, [0, second]);
    assert.deepEqual((await restore(archive, { kind: 'revision', revision: 2 * second })).span, [0, second]);
  }
  assert.deepEqual((await restore(archive, LATEST, { timeline: id('1') })).span, [0, 20]);
  const { timelines, highestRevision } = await readCatalog(archive);
  assert.deepEqual([timelines.map(({ children }) => children), highestRevision], [[[id('2')], []], 240]);
});

test('a restore fails with `ambiguous` if more than one timeline could be the latest', async () => {
  const two = await withChild();
  await fill(two.archive, childOf('1', '3', 200, 20));
  await assert.rejects(restore(two.archive), { kind: 'ambiguous', choices: [id('2'), id('3')] });
  const grown = await withChild();
  await new Writer(grown.archive).log(21, 22);
  await assert.rejects(restore(grown.archive), { kind: 'ambiguous', message: /1+ has grown since 2+ branched/ });
  assert.deepEqual((await restore(grown.archive, LATEST, { timeline: id('2') })).span, [100, 120]);
});

test('a timeline can still be restored if its metadata file is missing or damaged', async () => {
  const { archive, bucket } = await withChild();
  const name = `timelines/${id('2')}.json`;
  const text = Buffer.from(bucket.files.get(name) ?? []).toString();
  bucket.files.set(name, Buffer.from(text.replace('"index": 10', '"index": 11')));
  await assert.rejects(readTimelines(archive), { kind: 'damaged', file: name });
  assert.match((await restore(archive)).reading.warnings.join(), /json is damaged/);
  bucket.files.delete(name);
  const { span, reading } = await restore(archive);
  assert.deepEqual([span, reading.warnings], [[100, 120], [`${name} is missing`]]);
});

test("a restore fails if a child timeline's metadata shows that the parent's last log file is missing", async () => {
  const { archive, bucket, parentsLast } = await withChild();
  bucket.files.delete(parentsLast);
  await assert.rejects(restore(archive, at(15)), {
    kind: 'missing',
    lastGood: momentAt(10),
    message: /11 to 20; .* timeline 2/,
  });
});

test('a restore ignores an empty child timeline that starts at the end of its parent', async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  await new Writer(archive, 'b', childOf('1', '2', 100, 20)).full(100, false);
  const { span, reading } = await restore(archive);
  assert.deepEqual(span, [0, 20]);
  assert.match(reading.warnings.join(), /child timeline 2+ has no full/);
  await archive.ensureTimeline(childOf('1', '3', 110, 10));
  await assert.rejects(restore(archive), { kind: 'ambiguous', choices: [id('1')] });
  await fill(archive, childOf('1', '4', 120, 10));
  assert.deepEqual((await restore(archive)).span, [120, 140]);
});

test('restoring a child timeline that has no full backup fails and suggests the parent timeline', async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  const child = new Writer(archive, 'b', childOf('1', '2', 100, 20));
  const full = await child.full(100, false);
  await child.log(101, 102);
  await assert.rejects(restore(archive), { kind: 'missing', file: `${full}/done`, message: /parent timeline, 1+$/ });
});

test('timelines are related if they share an ancestor, even a pruned one', () => {
  const records = [childOf('1', '2', 0, 0), childOf('1', '3', 0, 0), childOf('2', '4', 0, 0), timelineOf('9')];
  assert.deepEqual(otherTimelines(records, childOf('1', '2', 0, 0)), { unrelated: [id('9')], children: [id('4')] });
  assert.deepEqual(otherTimelines(records.slice(0, 1), timelineOf('5')), { unrelated: [id('2')], children: [] });
});

test('pruning deletes only timelines that were replaced before the retention window', async () => {
  const { archive, bucket } = await withChild();
  await fill(archive, childOf('2', '3', 200, 120, 120));
  const prunable = async (startSecond: number): Promise<string[]> =>
    planPrune(archive, await readCatalog(archive), { nowMs: 1_000_000, keepMs: 1_000_000 - startSecond * 1000 });
  assert.deepEqual([await prunable(99), await prunable(199), await prunable(500)], [[], [id('1')], [id('1'), id('2')]]);
  for (const digit of '12') await deleteTimeline(archive, id(digit));
  assert.ok([...bucket.files.keys()].every((name) => name.includes(id('3'))));
  assert.deepEqual((await restore(archive)).span, [200, 220]);
});

async function prunedLongAfter(archive: Archive): Promise<string[]> {
  return planPrune(archive, await readCatalog(archive), { nowMs: 1_000_000, keepMs: 500_000 });
}

test('pruning fails if more than one timeline could be the latest', async () => {
  const grown = await withChild();
  await new Writer(grown.archive).log(21, 22);
  await assert.rejects(prunedLongAfter(grown.archive), { kind: 'ambiguous', message: /has grown/ });
  const two = await withChild();
  await fill(two.archive, childOf('1', '3', 200, 20));
  await assert.rejects(prunedLongAfter(two.archive), { kind: 'ambiguous' });
});

test('pruning stops if a file needed to restore either end of the retention window is damaged', async () => {
  const { archive, bucket } = inMemory();
  await fill(archive, timelineOf('1'));
  const child = new Writer(archive, 'b', childOf('1', '2', 100, 20));
  const needed = [`${await child.full(100)}/000001`, `${await child.full(600)}/000000`, await child.log(601, 602)];
  await child.log(603, 604);
  for (const file of needed) {
    const bytes = bucket.files.get(file) as Uint8Array;
    bucket.files.set(file, bytes.slice().fill(0, 70));
    await assert.rejects(prunedLongAfter(archive), { kind: 'damaged', file });
    bucket.files.set(file, bytes);
  }
  assert.deepEqual(await prunedLongAfter(archive), [id('1')]);
});

test('restoring and pruning fail with `ambiguous` after a cluster automatically starts a new timeline', async () => {
  const { archive } = await withChild();
  await recordAutoBranch(archive, id('1'), id('2'));
  for (const asked of [restore, prunedLongAfter]) {
    await assert.rejects(asked(archive), { kind: 'ambiguous', choices: [id('1'), id('2')] });
  }
});

test('unreadable files in an old timeline do not prevent deleting it or restoring its successor', async () => {
  const { archive, bucket } = await withChild();
  bucket.intercept = async (operation, name, perform) => {
    if (operation === 'get' && name.includes(id('1'))) throw new BucketError('denied', 'archived');
    return perform();
  };
  assert.deepEqual((await restore(archive)).span, [100, 120]);
  await assert.rejects(restore(archive, at(5)), { kind: 'denied' });
  assert.equal(await deleteTimeline(archive, id('1')), 6);
});

test('a restore does not fall back to the parent timeline if both timelines may have been active at once', async () => {
  const grown = await withChild();
  await new Writer(grown.archive).log(21, 22);
  const copied = await withChild();
  await recordAutoBranch(copied.archive, id('1'), id('2'));
  for (const { archive } of [grown, copied]) {
    await assert.rejects(restore(archive, at(15), { timeline: id('2') }), { kind: 'ambiguous', choices: [id('1')] });
    assert.deepEqual((await restore(archive, at(15), { timeline: id('1') })).span, [0, 15]);
  }
});

test('pruning keeps a parent timeline whose latest full backup is within the retention window', async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  await new Writer(archive).full(600);
  await fill(archive, childOf('1', '2', 100, 10, 600));
  assert.deepEqual(await prunedLongAfter(archive), []);
});

test('pruning honours the longest retention window that any leader recorded', async () => {
  const { archive } = await withChild();
  await recordLogEnd(archive, id('2'), { index: 110, keepMs: 950_000, writer: id('a') });
  await recordLogEnd(archive, id('2'), { index: 120, keepMs: 1_000, writer: id('b') });
  assert.deepEqual(await prunedLongAfter(archive), []);
});

test("a restore warns, and pruning fails, if a child timeline lacks some of its parent's entries", async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  await fill(archive, { ...childOf('1', '2', 100, 10), clusterId: timelineOf('1').clusterId });
  assert.match((await restore(archive)).reading.warnings.join(), /lacks entries 11 to 20 of 1+: .* old copy/);
  await assert.rejects(prunedLongAfter(archive), { kind: 'ambiguous', message: /lacks entries 11 to 20/ });
});

test('restoring to a time that two timelines cover fails unless a timeline is specified', async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  await fill(archive, childOf('1', '2', 10, 20));
  await assert.rejects(restore(archive, at(15)), { kind: 'ambiguous', choices: [id('1'), id('2')] });
  assert.equal((await restore(archive, at(15), { timeline: id('1') })).reading.timeline.id, id('1'));
  assert.equal((await restore(archive, at(25))).reading.timeline.id, id('2'));
});

test('a restore limited to one writer ignores unencrypted files from other writers', async () => {
  const { archive } = inMemory();
  const [own, rival] = [new Writer(archive, 'a'), new Writer(archive.withoutKeys(), 'b')];
  await own.full(1);
  await own.log(2, 6);
  await rival.log(2, 4);
  await assert.rejects(restore(archive), { kind: 'plain' });
  assert.deepEqual((await restore(archive, LATEST, { writers: [own.id] })).span, [1, 6]);
});

test('restoring a child timeline warns if a full backup of its parent is flagged as possibly wrong', async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  await new Writer(archive, 'a', timelineOf('1')).full(10);
  await fill(archive, childOf('1', '2', 30, 20));
  assert.deepEqual((await restore(archive)).reading.warnings, []);
  const [full] = await listFullBackups(archive, id('1'));
  assert.ok(full);
  await flagSuspectBackup(archive, full, 'doubt');
  assert.match((await restore(archive)).reading.warnings.join(), /may be wrong/);
});

test('a timeline inherits warnings about unreliable full backups from its distant ancestors', async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  await new Writer(archive, 'a', timelineOf('1')).full(10);
  await fill(archive, childOf('1', '2', 30, 5));
  await fill(archive, childOf('2', '3', 60, 50, 50));
  await fill(archive, childOf('3', '4', 90, 0, 80));
  const full = (await listFullBackups(archive, id('1'))).at(-1);
  assert.ok(full);
  for (const [suspicion, expected] of [
    ['doubt', [0, 0, 0, 1]],
    ['dispute', [0, 1, 1, 1]],
  ] as const) {
    await flagSuspectBackup(archive, full, suspicion);
    const catalog = await readCatalog(archive);
    assert.deepEqual(
      catalog.timelines.map(({ record }) => inheritedSuspectBackups(catalog, record).length),
      expected,
    );
  }
});

test('restoring to a point before a gap in the log warns if a different leader wrote the later files', async () => {
  for (const [digit, isWarned] of [
    ['a', false],
    ['b', true],
  ] as const) {
    const { archive } = inMemory();
    const first = new Writer(archive, 'a');
    await first.full(1);
    await first.log(2, 6);
    await new Writer(archive, digit).full(20);
    assert.equal((await restore(archive, at(3))).reading.warnings.join().includes('other copy'), isWarned);
    assert.deepEqual((await restore(archive)).reading.warnings, []);
  }
});

const OF_COPY = { writer: id('b'), foundIndex: 10 };

test("a restore warns about a cloned cluster's full backup once the original cluster uploads again", async () => {
  const { archive } = inMemory();
  const live = new Writer(archive, 'a');
  await live.full(0);
  await live.log(1, 10);
  await new Writer(archive, 'b').full(30, true, OF_COPY);
  const latest = async () => {
    const { span, reading } = await restore(archive);
    return [span, /on a copy of/.test(reading.warnings.join())];
  };
  assert.deepEqual(await latest(), [[30, 30], false]);
  await live.log(11, 20);
  assert.deepEqual(await latest(), [[30, 30], true]);
  await new Writer(archive, 'd').full(30, true, OF_COPY);
  assert.deepEqual(await latest(), [[30, 30], true]);
  await new Writer(archive, 'c').full(31);
  assert.deepEqual(await latest(), [[31, 31], true]);
  await live.log(21, 30);
  assert.deepEqual(await latest(), [[31, 31], true]);
});

async function withStray(): Promise<ReturnType<typeof inMemory> & { readonly first: string }> {
  const made = inMemory();
  const live = new Writer(made.archive, 'a');
  const first = await live.full(0);
  await live.log(1, 10);
  await new Writer(made.archive, 'b').full(30, true, OF_COPY);
  await live.log(11, 40);
  return { ...made, first };
}

test('a restore skips a full backup that may come from a cloned cluster, but suggests it as a fallback', async () => {
  const { archive, bucket, first } = await withStray();
  assert.deepEqual((await restore(archive)).span, [0, 40]);
  const part = bucket.files.get(`${first}/000000`) ?? assert.fail();
  part[part.length - 1] = (part.at(-1) ?? 0) ^ 1;
  await assert.rejects(restore(archive), /starts from the suspect full .*30-b/);
});

test('a retention plan is rejected if the oldest remaining full backup may come from a cloned cluster', async () => {
  const { archive } = await withStray();
  await new Writer(archive, 'a').full(40);
  const window = { nowMs: 40_000, keepMs: 5_000, stepMsMax: 60_000, writer: id('a') };
  const plan = planRetention(await listFullBackups(archive, id('1')), window);
  assert.equal(plan.earliest?.index, 30);
  await assert.rejects(verifyRetentionPlan(archive, id('1'), plan), /may be unreliable/);
});

const suspectsAfter = async (write: (archive: Archive) => Promise<unknown>): Promise<number[]> => {
  const { archive } = inMemory();
  const live = new Writer(archive, 'a');
  await live.full(0, true, { writer: id('a'), foundIndex: 0 });
  await live.log(1, 10);
  await write(archive);
  const { fulls = [] } = (await readCatalog(archive)).timelines[0] ?? {};

  return fulls.filter(({ mayBeOfCopy }) => mayBeOfCopy).map(({ index }) => index);
};

const rivals = async (archive: Archive): Promise<void> => {
  await new Writer(archive, 'c').full(20, true, { writer: id('c'), foundIndex: 10 });
  await new Writer(archive, 'b').full(30, true, OF_COPY);
};

const overtaken = async (archive: Archive): Promise<void> => {
  await new Writer(archive, 'a').full(30);
  await new Writer(archive, 'b').log(11, 20);
};

const image = (archive: Archive): Promise<string> => new Writer(archive, 'b').full(30);

test('the catalog flags full backups that may have been written by a cloned cluster', async () => {
  assert.deepEqual(
    [await suspectsAfter(rivals), await suspectsAfter(overtaken), await suspectsAfter(image)],
    [[20, 30], [30], [30]],
  );
});

test("a restore warns about a cloned cluster's full backup even if a newer full backup exists", async () => {
  const { archive } = await withStray();
  await new Writer(archive, 'a').full(40, true, { writer: id('a'), foundIndex: 0 });
  assert.match((await restore(archive)).reading.warnings.join(), /may come from the other copy/);
});

test("a restore uses a cloned cluster's full backup if that cluster's writer id is selected", async () => {
  const { archive } = await withStray();
  assert.match((await restore(archive, at(15))).reading.warnings.join(), /may come from the other copy/);
  assert.deepEqual((await restore(archive, at(30), { writers: [id('b')] })).span, [30, 30]);
});

test("retention keeps the most recent full backup even if a cloned cluster's backups have higher log indexes", async () => {
  const { archive } = inMemory();
  const copy = new Writer(archive, 'a');
  await copy.full(0);
  await copy.log(1, 30);
  await copy.full(30);
  await copy.log(31, 40);
  await copy.full(40);
  const original = new Writer(archive, 'b');
  original.momentAt = (index) => ({ ...momentAt(index), timeMs: 45_000 });
  await original.full(20, true, OF_COPY);
  const deletedAt = async (nowMs: number): Promise<number[]> =>
    planRetention(await listFullBackups(archive, id('1')), { nowMs, keepMs: 10_000 }).fulls.map(({ index }) => index);
  assert.deepEqual(await deletedAt(50_000), []);
  await copy.log(41, 60);
  await copy.full(50);
  await copy.full(60);
  assert.deepEqual(await deletedAt(60_000), [0, 20, 30, 40]);
});

test("a child timeline inherits its parent's warning that the data may come from a cloned cluster", async () => {
  const { archive } = await withStray();
  await fill(archive, childOf('1', '2', 50, 40, 40));
  assert.match((await restore(archive)).reading.caveats.join(), /restored from timeline 1{16}, where .*other copy/);
});

test('a timeline inherits the warning about unverified files from the ancestor it was restored from', async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  await recordUnprovenOrigin(archive, id('1'), 10);
  await new Writer(archive).full(20);
  await fill(archive, childOf('1', '2', 100, 20));
  assert.deepEqual((await restore(archive)).reading.caveats, []);
  await fill(archive, childOf('2', '3', 200, 0, 120));
  assert.match((await restore(archive)).reading.caveats.join(), /after entry 10 could not compare/);
});

test('neither retention nor pruning relies on a full backup that failed verification', async () => {
  const { archive } = await withChild();
  const writer = new Writer(archive, 'a', childOf('1', '2', 100, 10));
  await flagDamagedFile(archive, await writer.full(110));
  const newest = await writer.full(120);
  const plan = planRetention(await listFullBackups(archive, id('2')), { nowMs: 130_000, keepMs: 15_000 });
  await assert.rejects(verifyRetentionPlan(archive, id('2'), plan), /110-a.*it failed `quorate backup verify`/);
  await flagDamagedFile(archive, newest);
  await assert.rejects(prunedLongAfter(archive), /120-a.*it failed `quorate backup verify`/);
});

test('retention and pruning keep the last full backup before a state mismatch', async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  for (const index of [10, 20]) await new Writer(archive).full(index);
  await flagSuspectBackup(archive, { timeline: id('1'), writer: id('a'), index: 10 }, 'dispute');
  await new Writer(archive).full(30);
  assert.deepEqual(planRetention(await listFullBackups(archive, id('1')), { nowMs: 90_000, keepMs: 15_000 }).fulls, []);
  await fill(archive, childOf('1', '2', 100, 30, 30));
  await assert.rejects(prunedLongAfter(archive), { kind: 'ambiguous', message: /found a difference/ });
});

test('checking that a backup is restorable detects a log file deleted after the bucket was listed', async () => {
  const { archive, bucket } = inMemory();
  const last = await fill(archive, timelineOf('1'));
  const catalog = await readCatalog(archive);
  bucket.files.delete(last);
  const { problem } = await checkRestorable(archive, catalog, { depth: 'listed' });
  assert.match(problem?.message ?? '', /entries 11 to 20; an earlier listing shows that these entries were written/);
});

test("a restore ends at the selected writer's last entry, even if a cloned cluster's log is longer", async () => {
  for (const keys of [undefined, [OTHER_KEY]]) {
    const { archive, bucket } = inMemory();
    const last = await fill(archive, timelineOf('1'));
    const copy = new Writer(inMemory(keys, bucket).archive, 'b');
    copy.textOf = (index) => `copy ${index}`;
    await copy.log(5, 30);
    for (const [digit, index] of [
      ['a', 20],
      ['b', 30],
    ] as const) {
      await recordLogEnd(archive, id('1'), { index, keepMs: 0, writer: id(digit) });
    }
    const options = { writers: [id('a')] };
    assert.deepEqual((await restore(archive, LATEST, options)).span, [0, 20]);
    await recordLogEnd(archive, id('1'), { index: 25, keepMs: 0, writer: id('c') });
    assert.match((await restore(archive, LATEST, options)).reading.warnings.join(), /c{16} had reached entry 25/);
    bucket.files.delete(last);
    await assert.rejects(restore(archive, LATEST, options), /entries 11 to 20; the end-of-log marker of writer a/);
  }
});

test('a restore warns if the target revision number was reused after forceNewCluster', async () => {
  const { archive } = inMemory();
  await fill(archive, timelineOf('1'));
  await fill(archive, { ...childOf('1', '2', 10, 10), clusterId: 7 });
  const warningsAt = async (revision: number): Promise<string> =>
    (await restore(archive, { kind: 'revision', revision })).reading.warnings.join();
  assert.match(await warningsAt(30), /timeline 1{16} may have a different state at revision 30/);
  assert.equal(await warningsAt(50), '');
});

test('a late upload of a cluster that an automatic restore has replaced does not make the backup ambiguous', async () => {
  const { archive, bucket } = inMemory();
  const [parent, frozen, current] = [timelineOf('1'), childOf('1', '2', 100, 10, 10), childOf('1', '3', 200, 10, 10)];
  for (const timeline of [parent, frozen, current]) await fill(archive, timeline);
  const choose = async (): Promise<string> => chooseTimeline(await readCatalog(archive)).id;

  await assert.rejects(choose(), /2 timelines that could each be the latest/);
  await bucket.put(markName(frozen.clusterId, current.clusterId), Uint8Array.of(10));
  await assert.rejects(choose(), /has grown since/);
  await bucket.put(markName(parent.clusterId, current.clusterId), Uint8Array.of(10));
  assert.equal(await choose(), current.id);
  // A restore that has crashed before its first upload replaces no timeline.
  await bucket.put(markName(current.clusterId, 77), Uint8Array.of(10));
  assert.equal(await choose(), current.id);
});

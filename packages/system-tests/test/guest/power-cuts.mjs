/**
 * Runs in the guest. It checks all writes that were acknowledged before a power cut, and then writes until the next
 * cut. The argument is `checked` for no further cut, `first-writes`, or a pattern for the snapshot file whose
 * appearance brings the cut.
 *
 * The host keeps this program's output, which is thus a record that no cut can shorten.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { existsSync, readFileSync, watch, writeFileSync, writeSync } from 'node:fs';
import { open } from 'quorate';

const [until] = process.argv.slice(2);
const WRITERS = 4;
/** Writes of each member before the cut may come. */
const WRITES_MIN = until === 'first-writes' ? 20 : 60;
const record = readFileSync('/host/output.log', 'utf8');

const say = (line) => writeSync(1, `${line}\n`);
const valueFor = (key) => key.repeat(30);
const recorded = (what) => Array.from(record.matchAll(new RegExp(`^${what} (\\S{36})$`, 'gm')), ([, key]) => key);

async function openAndCheck(disk) {
  // Small limits bring a new log segment, and a snapshot, every few dozen writes.
  const limits = { segmentBytes: 65_536, snapshotLogBytesMin: 65_536, historyBytesMax: 65_536 };
  const store = await open({ dir: `/mnt/${disk}/data`, ...limits });
  const keys = recorded(`acknowledged on ${disk}`);
  for (const key of keys) assert.equal(String((await store.kv.get(key))?.value), valueFor(key), `${disk} lost ${key}`);
  if (until !== 'first-writes') {
    assert.ok(keys.length > 0);
    const control = `/mnt/${disk}/${recorded('control').at(-1) ?? assert.fail('no control was written')}`;
    assert.ok(!existsSync(control) || readFileSync(control, 'utf8') !== 'unsynced', 'the cut has kept unsynced data');
    say(`${disk} has kept all ${keys.length} acknowledged writes, and has lost the control`);
  }
  return { disk, store, writes: 0 };
}

const members = await Promise.all(['ext4', 'xfs'].map(openAndCheck));
if (until === 'checked') process.exit(0);

function cutIfDue() {
  if (members.some(({ writes }) => writes < WRITES_MIN)) return;
  // The control is a file without fsync. If it survived, the test could not notice a missing fsync in Quorate either.
  const control = randomUUID();
  for (const { disk } of members) writeFileSync(`/mnt/${disk}/${control}`, 'unsynced');
  say(`control ${control}\ncut the power`);
  // The members must not finish their work while the host reads that line.
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
}

async function write(member) {
  for (;;) {
    const key = randomUUID();
    // An overwritten key lets the log outgrow the state, which makes a snapshot due.
    await member.store.kv.put('overwritten', key.repeat(200));
    await member.store.kv.put(key, valueFor(key));
    say(`acknowledged on ${member.disk} ${key}`);
    member.writes++;
    if (until === 'first-writes') cutIfDue();
    else member.watcher ??= watchSnapshots(member.disk);
  }
}

/** Returns undefined before the member's first snapshot, which creates the directory. */
function watchSnapshots(disk) {
  const snapshots = `/mnt/${disk}/data/snapshots`;
  if (!existsSync(snapshots)) return undefined;
  return watch(snapshots, (_, name) => {
    const file = `${snapshots}/${name}`;
    if (new RegExp(until).test(file) && existsSync(file)) cutIfDue();
  });
}

for (const member of members) {
  for (let count = 0; count < WRITERS; count++) void write(member);
}

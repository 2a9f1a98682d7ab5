/** Tests when the main thread may wait for a log write. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { DiskWaits } from '../src/member/disk-waits.js';

function busyFollower(mode: 'brief' | 'follower') {
  const state = { nowMs: 0, isCalm: false, isFollower: true, serializableReads: 0, requests: 0 };
  const waits = new DiskWaits(mode, { clock: { nowMs: () => state.nowMs }, load: () => state, waited: () => {} });
  return { state, waits };
}

test('under load, only a follower in the mode `follower` waits', () => {
  assert.equal(busyFollower('brief').waits.averageMsMax(), 0);
  const { state, waits } = busyFollower('follower');
  assert.equal(waits.averageMsMax(), 2);
  state.isFollower = false;
  assert.equal(waits.averageMsMax(), 0);
});

for (const counter of ['serializableReads', 'requests'] as const) {
  test(`a follower stops waiting for a second when its count of ${counter} grows`, () => {
    const { state, waits } = busyFollower('follower');
    state[counter] += 1;
    assert.equal(waits.averageMsMax(), 0);
    state.nowMs += 999;
    assert.equal(waits.averageMsMax(), 0);
    state.nowMs += 1;
    assert.equal(waits.averageMsMax(), 2);
  });
}

test('a nearly idle member waits for a very fast disk, unless it serves many serializable reads', () => {
  const { state, waits } = busyFollower('brief');
  state.isCalm = true;
  state.serializableReads += 4;
  assert.equal(waits.averageMsMax(), 0.4);
  state.serializableReads += 5;
  assert.equal(waits.averageMsMax(), 0);
  assert.equal(waits.averageMsMax(), 0.4);
});

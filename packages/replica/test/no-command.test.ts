/** Tests log entries that contain no valid command. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { nodePlatform } from '@quorate/io/node';
import type { Entry } from '@quorate/raft';
import { encodeCommand, putOf } from '@quorate/state-machine';
import { VERSIONS } from '@quorate/transport/wire';
import { ReplicatedState } from '../src/state/replicated-state.js';

function entry(index: number, data: Uint8Array): Entry {
  return { index, term: 1, type: 'normal', data };
}

const put = encodeCommand(nodePlatform, { operation: putOf('a', Buffer.from('value')), limits: undefined });

test('an entry with an invalid command fails without effect, and the next entry is applied', () => {
  const state = new ReplicatedState(nodePlatform);
  const before = state.store.stateHash();
  const malformed = [put.subarray(0, 9), Uint8Array.from([...put, 0]), Uint8Array.of(1), Uint8Array.of(1, 0, 99)];
  malformed.forEach((data, at) => {
    assert.deepEqual(state.apply(entry(at + 1, data))?.response, { kind: 'error', code: 'no-command' });
  });
  assert.equal(state.store.stateHash(), before);
  assert.equal(state.appliedIndex, malformed.length);
  assert.equal(state.apply(entry(malformed.length + 1, put))?.response.kind, 'put');
});

test('applying an entry in a newer format throws an error that asks for a newer release', () => {
  const later = put.slice();
  later[0] = VERSIONS.highest + 1;
  assert.throws(
    () => new ReplicatedState(nodePlatform).apply(entry(1, later)),
    /a command of version \d+ needs a newer release of Quorate/,
  );
});

/** StateMachine.applyPlainPut() accepts only plain puts, and never accepts bytes that the decoder would reject. */
import assert from 'node:assert/strict';
import { describe, test } from 'node:test';
import { bytes, platform, put } from '@quorate/testkit/common/store';
import { type Command, decodeCommand, encodeCommand, StateMachine } from '../src/index.js';

function encoded(operation: Command['operation'], limits?: Command['limits']): Uint8Array {
  return encodeCommand(platform, { operation, limits });
}

function fresh(): StateMachine {
  return new StateMachine(platform, { collectEvents: false });
}

function replayAll(store: StateMachine, command: Uint8Array): boolean {
  return store.applyPlainPut(command, 0, command.length) !== undefined;
}

describe('the log replay fast path', () => {
  test('accepts plain puts with values of any length', () => {
    const [replayed, applied] = [fresh(), fresh()];
    for (const length of [0, 1, 127, 128, 20_000, 1_500_000]) {
      const operation = put(`key-${length % 3}`, 'v'.repeat(length));
      assert.ok(replayAll(replayed, encoded(operation)), `${length}`);
      applied.apply({ operation, limits: undefined });
    }
    replayed.checkInvariants();
    assert.equal(replayed.stateHash(), applied.stateHash());
  });

  test('falls back to apply() for commands other than plain puts', () => {
    const store = fresh();
    const limits = { keyBytesMax: 9, valueBytesMax: 9, keysMax: 9 };
    for (const command of [
      encoded(put('', 'v')),
      encoded(put('k', 'v', { lease: 7n })),
      encoded(put('k', '', { ignoreValue: true })),
      encoded(put('k', 'v'), limits),
      encoded({ kind: 'compact', revision: 1 }),
      encoded({ kind: 'delete', key: 'k', rangeEnd: undefined, returnPrevious: false }),
    ]) {
      assert.equal(replayAll(store, command), false);
    }
    store.apply({ operation: { kind: 'alarm', action: 'activate', alarm: 'no-space', member: 1 }, limits: undefined });
    assert.equal(replayAll(store, encoded(put('k', 'v'))), false);
    assert.equal(store.revision, 1);
  });

  test('rejects truncated, overlong and non-canonical input, as the decoder does', () => {
    const whole = encoded(put('key', 'value'));
    const store = fresh();
    for (let end = 0; end < whole.length; end++) assert.equal(store.applyPlainPut(whole, 0, end), undefined);
    const longer = Uint8Array.of(...whole, 0);
    const padded = Uint8Array.of(...whole.subarray(0, 4), 0x83, 0, ...bytes('key'), 1, 0x78);
    for (const malformed of [longer, padded]) {
      assert.equal(replayAll(store, malformed), false);
      assert.throws(() => decodeCommand(platform, malformed));
    }
  });
});

/** Tests that the exported functions reject invalid arguments before changing any state. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { inspect } from 'node:util';
import * as core from '../src/index.js';
import { EMPTY_CONFIG, type InitialState, type Message, Raft, type RaftConfig, snapshotState } from '../src/index.js';

const POSITION = { index: 1, term: 1 };

const CONFIG: RaftConfig = {
  id: 1,
  electionTicks: 10,
  heartbeatTicks: 1,
  random: () => 0,
  appendBytesMax: 1_000,
  inflightMessagesMax: 10,
  inflightBytesMax: 1_000,
  uncommittedBytesMax: 1_000,
  committedBytesPerReadyMax: 1_000,
  reads: 'safe',
  priority: 100,
};

const INITIAL: InitialState = {
  hardState: { term: 1, vote: 0, commit: 1 },
  applied: { ...POSITION, config: { ...EMPTY_CONFIG, voters: [1, 2, 3] } },
  compacted: POSITION,
  entries: [],
};

const APPEND: Message = {
  type: 'append',
  from: 2,
  to: 1,
  term: 5,
  previousIndex: 1,
  previousTerm: 1,
  entries: [],
  commit: 1,
};

const ENTRY = { index: 2, term: 5, type: 'normal', data: new Uint8Array(1) };

const OTHERS: readonly unknown[] = [
  undefined,
  null,
  '1',
  1n,
  Number.NaN,
  -1,
  0.5,
  2 ** 53,
  {},
  [],
  true,
  () => 1,
  Object.create(null),
];

test('a call with invalid arguments leaves the Raft state unchanged', () => {
  const raft = new Raft(CONFIG, INITIAL);
  const before = snapshotState(raft);
  const any = raft as unknown as Readonly<Record<string, (...values: readonly unknown[]) => unknown>>;
  for (const value of OTHERS) {
    const calls: readonly (readonly [string, ...unknown[]])[] = [
      ['step', value],
      ['step', { ...APPEND, term: value }],
      ['step', { ...APPEND, type: value }],
      ['step', { ...APPEND, commit: value }],
      ['step', { ...APPEND, entries: [value] }],
      ['step', { ...APPEND, entries: [{ ...ENTRY, data: value }] }],
      ['step', { ...APPEND, type: 'vote', lastIndex: 9, lastTerm: 9, transfer: value === true ? 1 : value }],
      ['step', { ...APPEND, type: 'install-snapshot', snapshot: value }],
      ['propose', value],
      ['proposeConfigChange', value],
      [
        'proposeConfigChange',
        { changes: [{ type: 'remove', member: value }], transition: 'auto', context: new Uint8Array(0) },
      ],
      ['readIndex', value],
      ['transferLeadership', value],
      ['applied', value],
      ['persisted', value],
      ['applyConfigChange', value],
      ['reportUnreachable', value],
      ['reportSnapshot', 2, value],
      ['compact', value],
      ['entryTerm', value],
    ];
    for (const [name, ...values] of calls) {
      assert.throws(() => any[name]?.(...values), RangeError, `${name}(${inspect(value)})`);
    }
  }
  assert.throws(() => raft.step({ ...APPEND, entries: [{ ...ENTRY, index: 3 }] } as Message), /entries without a gap/);
  assert.deepEqual(snapshotState(raft), before);
});

test('settings, the initial state and the results of random() are validated', () => {
  for (const value of OTHERS) {
    assert.throws(() => new Raft(value as RaftConfig, INITIAL), RangeError);
    assert.throws(() => new Raft(CONFIG, value as InitialState), RangeError);
    assert.throws(() => new Raft(CONFIG, { ...INITIAL, hardState: value } as InitialState), RangeError);
    assert.throws(() => new Raft({ ...CONFIG, random: () => value } as RaftConfig, INITIAL), /the result of random/);
  }
});

test('the functions for configuration changes reject invalid arguments', () => {
  const any = core as unknown as Readonly<Record<string, (...values: readonly unknown[]) => unknown>>;
  const change = { changes: [{ type: 'remove', member: 1 }], transition: 'auto', context: new Uint8Array(0) };
  for (const value of OTHERS) {
    const config = { ...EMPTY_CONFIG, voters: value };
    const calls: readonly (readonly [string, ...unknown[]])[] = [
      ['applyConfigChange', config, change],
      ['applyConfigChange', EMPTY_CONFIG, value],
      ['encodeConfigChange', { ...change, context: value }],
      ['encodeConfigChange', { ...change, transition: value }],
      ['encodeConfigChange', { ...change, changes: [{ type: value, member: 1 }] }],
      ['decodeConfigChange', value],
      ['majorityOf', value],
      ['voteResult', config, () => true],
      ['isVoter', config, 1],
      ['isLearner', EMPTY_CONFIG, value],
      ['configMembers', { ...EMPTY_CONFIG, learners: [value] }],
    ];
    for (const [name, ...values] of calls) {
      // Skip the case where the value is an empty array used as the voter list, because that input is valid.
      if (Array.isArray(value) && values.includes(config)) continue;
      assert.throws(() => any[name]?.(...values), RangeError, `${name}(${inspect(values)})`);
    }
  }
});

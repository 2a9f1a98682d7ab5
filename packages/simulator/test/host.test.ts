/** Tests the responses that a simulated member gives to the clients of a user's state machine. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { TestMember } from '@quorate/raft/testing';
import { type HostDependencies, MachineHost, type ProposalResult } from '../src/machine/host.js';

function nothing(): void {}

test('a proposal stays pending when its log entry is overwritten in a later term', () => {
  const owner = {
    scenario: { tickMs: 1, clockSkew: 0 },
    underTest: { machine: nothing },
    random: { stream: () => ({ between: () => 1 }) },
    schedule: { after: nothing },
    flush: nothing,
  };
  let term = 1;
  const member = { id: 1, up: true, raft: { hasReady: () => false }, run: () => ({ accepted: true, index: 5, term }) };
  const host = new MachineHost(owner as unknown as HostDependencies, member as unknown as TestMember);
  const answers: ProposalResult[] = [];
  assert.ok(host.propose(Uint8Array.of(1), (answer) => answers.push(answer)));
  term = 3;
  assert.ok(host.propose(Uint8Array.of(2), (answer) => answers.push(answer)));
  assert.deepEqual(answers, []);
});

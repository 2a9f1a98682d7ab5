/**
 * Tests that slow readers and mass timeouts cause no refused calls and no lost watches. slow-readers/bin.ts runs the
 * same loads at full size.
 */
import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { FLAGS, listAtOnce, timeOutTogether, watchSlowly } from './slow-readers/load.js';
import type { ProbeResult } from './slow-readers/probe.js';
import { type ForeignMember, ForeignSystem } from './support/systems.js';

/** Latency limit for other clients: far above a normal call's latency and far below a client's timeout. */
const OTHERS_WAIT_MS_MAX = 5000;

function expectUndisturbed({ calls, failures, worstMs }: ProbeResult): void {
  assert.ok(calls > 0);
  assert.deepEqual(failures, []);
  assert.ok(worstMs < OTHERS_WAIT_MS_MAX, `another client waited ${worstMs} ms`);
}

describe('slow clients in a three-member cluster', () => {
  let system: ForeignSystem;
  let leader: ForeignMember;

  before(async () => {
    system = await ForeignSystem.start('quorate', { size: 3, flags: FLAGS });
    leader = await system.leader();
  });
  after(() => system.stop());

  it('watches miss no events in a burst of large puts', async () => {
    const sizes = { watches: 20, connections: 2, puts: 3, valueBytes: 1_400_000, busyMs: 300 };
    expectUndisturbed(await watchSlowly(leader, sizes));
  });

  it('a connection remains usable after 1,000 read requests time out at once', async () => {
    expectUndisturbed(await timeOutTogether(system, { reads: 1000, timeoutMs: 2000 }));
  });

  it('large range requests all succeed when they are sent concurrently', async () => {
    expectUndisturbed(await listAtOnce(leader, { lists: 15, keys: 10_000 }));
  });
});

/** `quorate check`, and what `quorate status`, the probes and the metrics say about a member that differs. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { type TestContext, test } from 'node:test';
import { type Member, type OpenOptions, open } from '@quorate/member';
import { HealthChecks } from '@quorate/server/internal';
import { Metrics } from '@quorate/server/running';
import { STEADY_ELECTION_MS, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd } from '@quorate/testkit/servers/server';
import { copiedStateNote } from '../../src/cluster/check.js';

async function openThree(t: TestContext): Promise<readonly [Member, Member, Member]> {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-check-'));
  const members: Member[] = [];
  t.after(async () => {
    await Promise.all(members.map((member) => member.close({ timeoutMs: 100 })));
    rmSync(folder, { recursive: true, force: true });
  });
  for (const name of ['a', 'b', 'c']) {
    const [first] = members;
    const joining: Partial<OpenOptions> = first === undefined ? {} : { join: (request) => first.cluster.join(request) };
    const common = { peer: { listen: '127.0.0.1:0' }, electionMs: STEADY_ELECTION_MS, checkIntervalMs: 0 };
    const member = await open({ dir: path.join(folder, name), name, ...common, ...joining });
    members.push(member);
    await member.ready();
    await waitUntil(() => member.cluster.status().role !== 'learner', `${name} votes`);
  }
  return members as [Member, Member, Member];
}

/** Flips a bit in the member's memory: the store returns a view of its own bytes. */
async function flip(member: Member, bit: number): Promise<void> {
  await member.kv.get('key');
  const { value } = member.executor.store().get('key') ?? assert.fail('the key exists');
  value[0] = (value[0] ?? 0) ^ bit;
}

test('quorate check reports that there is nothing to compare in a single-member cluster', async (t) => {
  const { address } = await runEtcd(t);
  const { code, err } = await quorate(['check', '-e', address]);
  assert.deepEqual(
    [code, err],
    [4, 'quorate: not checked: this cluster has one member, so there is nothing to compare\n'],
  );
});

function noteOf(witnesses: number, ...hashes: number[]): string {
  const result = new Set(hashes).size > 1 ? 'different' : 'equal';
  return copiedStateNote({ result, witnesses, members: hashes.map((hash, id) => ({ id, name: '', result, hash })) });
}

test('quorate check warns when members with matching hashes may have copied the same damaged data', () => {
  assert.match(noteOf(1, 7, 7, 8), /a match does not prove that their data is correct/);
  assert.deepEqual([noteOf(2, 7, 7, 8), noteOf(1, 7, 8), noteOf(1, 7, 7, 7)], ['', '', '']);
});

test('quorate check raises the CORRUPT alarm and names the member whose data differs', async (t) => {
  const [a, b, c] = await openThree(t);
  const { address } = await runEtcd(t, { cluster: a.cluster });
  await a.kv.put('key', 'value');
  const equal = await quorate(['check', '-e', address]);
  assert.match(
    equal.out,
    /^ID +NAME +HASH +RESULT\n(\w+ +[abc] +[\da-f]{8} +equal\n){3}all 3 members are equal at revision 2\n$/,
  );
  assert.equal(equal.code, 0);
  const equalDateMs = a.cluster.status().check?.dateMs ?? 0;

  await flip(b, 1);
  await flip(c, 2);
  const undecided = await quorate(['check', '-e', address]);
  assert.match(undecided.err, /no majority agrees: the CORRUPT alarm is active/);
  assert.equal(undecided.code, 1);
  await assert.rejects(a.kv.put('key', 'more'), { code: 'corrupt' });

  // The alarm keeps the remaining differing member running.
  const served = await runEtcd(t, { executor: () => c.executor, cluster: c.cluster });
  const watch = (): Promise<string> =>
    fetch(`http://${served.address}/v3/watch`, {
      method: 'POST',
      body: JSON.stringify({ create_request: { key: btoa('key'), start_revision: 1 } }),
    }).then((response) => response.text());
  const openWatch = watch();
  await waitUntil(() => c.metrics().watchers === 1, 'the watch is open');
  await flip(b, 1);
  const named = await quorate(['check', '-e', address]);
  assert.match(named.err, /^quorate: c has data that differs from the majority's: it refuses requests/);
  const { out } = await quorate(['status', '-e', address]);
  assert.match(
    out,
    /\nlast check: different, at revision 2, .+; last equal: \d.+\nalarm CORRUPT: the members differ.+\nc has data that differs/,
  );

  await waitUntil(() => c.cluster.status().check?.differing.length === 1, 'c knows the result');
  await assert.rejects(c.kv.get('key', { consistency: 'serializable' }), /differs from the majority/);
  assert.match(await openWatch, /"created":true[^]*server stopped/);
  assert.match(await watch(), /^[^\n]*server stopped[^\n]*\n?$/);
  const range = { key: 'key', rangeEnd: undefined, startRevision: 1, previous: false, noPut: false, noDelete: false };
  assert.throws(
    () => c.executor.watch(range, { events: () => true, compacted: () => {} }),
    /differs from the majority/,
  );
  // A restart would not help, and would take a vote away.
  assert.equal((await new HealthChecks().livez({ member: c, stopping: false }, undefined, ''))?.status, 200);
  const samples = (await new Metrics(() => a, { process: false }).render()).match(
    /^quorate_check(s_total|_last_equal|_diff).*/gm,
  );
  assert.deepEqual(samples, [
    'quorate_checks_total{result="equal"} 1',
    'quorate_checks_total{result="different"} 2',
    'quorate_checks_total{result="not-checked"} 0',
    `quorate_check_last_equal_timestamp_seconds ${equalDateMs / 1000}`,
    'quorate_check_differing_members 1',
  ]);

  // Only an operator who deals with the alarm may save a state that is known to be wrong.
  const saving = c.executor.snapshot();
  // The member that differs passes on what the operator needs.
  assert.match((await quorate(['check', '-e', served.address])).err, /c has data that differs/);
  assert.match((await quorate(['disarm', '-e', served.address])).out, /^cleared the CORRUPT alarm/);
  assert.equal((await quorate(['disarm', '--json', '-e', served.address])).out, '{"ended":false}\n');
  assert.throws(() => saving.next(), /differs from the majority/);
  saving.release();
  const file = path.join(tmpdir(), `quorate-check-${process.pid}.db`);
  assert.match(
    (await quorate(['snapshot', 'save', '--stale', '-e', served.address, file])).err,
    /differs from the majority/,
  );
  assert.deepEqual(served.faults, []);
});

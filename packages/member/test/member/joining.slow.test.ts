/** Tests the values that the `join` callback may return when a member starts with an empty directory. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { STEADY_ELECTION_MS, waitUntil } from '@quorate/testkit/common/waiting';
import { freePorts } from '@quorate/testkit/processes/free-ports';
import { type Member, type OpenOptions, open, type StaticCluster, staticIds } from '../../src/index.js';

const root = mkdtempSync(path.join(tmpdir(), 'quorate-joining-'));
const opened: Member[] = [];
after(async () => {
  await Promise.all(opened.map((member) => member.close({ timeoutMs: 500 })));
  rmSync(root, { recursive: true, force: true });
});

const LISTEN = '127.0.0.1:0';

async function start(options: Partial<OpenOptions>): Promise<Member> {
  const dir = mkdtempSync(path.join(root, 'member-'));
  const member = await open({
    dir,
    peer: { listen: LISTEN },
    heartbeatMs: 20,
    electionMs: STEADY_ELECTION_MS,
    ...options,
  });
  opened.push(member);
  return member;
}

/**
 * Returns a `join` callback that resolves to `answer`. The response may have a wrong type, as it could in plain
 * JavaScript.
 */
function answering(answer: unknown): NonNullable<OpenOptions['join']> {
  return () => Promise.resolve(answer as undefined);
}

function rejecting(): Promise<never> {
  return Promise.reject(new Error('nobody there'));
}

function idsOf({ executor }: Member): readonly string[] {
  return (executor as unknown as { instances(): string[] }).instances();
}

it('a watch can recognize a cluster whose members have all been replaced', async () => {
  const first = await start({ name: 'a' });
  await first.kv.put('a', '');
  const known = idsOf(first);

  const second = await start({ name: 'b', join: (request) => first.cluster.join(request) });
  await waitUntil(async () => (await second.cluster.members()).every(({ voter }) => voter), 'b is a voter');
  await first.cluster.transferLeadership();
  await second.cluster.remove(first.cluster.status().id);
  assert.ok(idsOf(second).some((id) => known.includes(id)));
});

describe('the `join` callback', () => {
  it('open() fails if the callback adds the member to a cluster but returns nothing', async () => {
    const first = await start({ name: 'a' });
    const join: OpenOptions['join'] = async (request) => {
      await first.cluster.join(request);
    };
    const { clusterId, id } = first.cluster.status();
    await assert.rejects(start({ name: 'b', join }), {
      name: 'StoreError',
      code: 'data-folder',
      outcome: 'rejected',
      message: new RegExp(
        `the "join" callback returned nothing, but member ${id.toString(16)} of cluster ${clusterId.toString(16)} already knows this member`,
      ),
    });
  });

  it('the member that created a cluster does not bootstrap a second cluster after losing its disk', async () => {
    const listen = `127.0.0.1:${(await freePorts(1))[0]}`;
    const alone = { name: 'a', peer: { listen } };
    const first = await start(alone);
    const join: OpenOptions['join'] = (request) => first.cluster.join(request);
    for (const name of ['b', 'c']) await (await start({ name, join })).ready();
    await first.close();
    const cluster: StaticCluster = {
      token: 't',
      state: 'new',
      members: [{ name: 'a', peerUrls: [`http://${listen}`] }],
    };
    for (const options of [alone, { ...alone, cluster }]) {
      await assert.rejects(start(options), { message: /a running cluster dials this peer address.*join option/ });
    }
  });

  it('a new member bootstraps a cluster if the callback returns nothing', async () => {
    const member = await start({ join: answering(undefined) });
    await member.ready();
    assert.equal(member.cluster.status().members.length, 1);
  });

  it("the callback's result determines whether the member bootstraps alone or with other members", async () => {
    const alone = await start({ join: answering({ found: 'alone' }) });
    await alone.ready();

    const names = ['a', 'b', 'c'];
    const ports = await freePorts(names.length);
    const members = names.map((name, n) => ({ name, peerUrls: [`http://127.0.0.1:${ports[n]}`] }));
    const found: StaticCluster = { token: 't', members, state: 'new' };
    const starting = names.map((name, n) =>
      start({ name, peer: { listen: `127.0.0.1:${ports[n]}` }, join: answering({ found }) }),
    );
    const together = await Promise.all(starting);
    await Promise.all(together.map((member) => member.ready()));
    const { clusterId } = staticIds(found);
    assert.deepEqual(
      together.map((member) => member.cluster.status().clusterId),
      names.map(() => clusterId),
    );
  });

  it('an invalid result is rejected, and the data directory remains usable', async () => {
    const dir = mkdtempSync(path.join(root, 'refused-'));
    const answers: readonly (readonly [unknown, RegExp])[] = [
      [null, /^the result of join is null; expected an object with clusterId, memberId, members$/],
      ['<html>', /^the result of join is '<html>'; /],
      [{ error: 'not-found' }, /^the result of join.clusterId is missing; expected an integer from 1 /],
      [{ clusterId: 1, memberId: '2', members: [] }, /^the result of join.memberId is '2'; /],
      [
        { clusterId: 1, memberId: 2, members: [{ id: 3 }] },
        /^the result of join.members\[0\].peerAddress is missing; /,
      ],
      [{ found: true }, /^the result of join: found is true; expected /],
    ];
    for (const [answer, message] of answers) {
      const expected = { name: 'StoreError', code: 'invalid-argument', outcome: 'invalid', message };
      await assert.rejects(start({ dir, join: answering(answer) }), expected);
    }
    const member = await start({ dir });
    await member.ready();
  });

  it('open() can be aborted while the callback is still running', async () => {
    const controller = new AbortController();
    const join: OpenOptions['join'] = () => {
      controller.abort(new Error('no more time'));
      return new Promise(() => {});
    };
    const expected = { code: 'stopped', outcome: 'rejected', message: 'no more time' };
    await assert.rejects(start({ join, signal: controller.signal }), expected);
    // The signal is already aborted, so nothing waits for the promise that `join` returns. The rejection of that
    // promise must not end the process.
    await assert.rejects(start({ join: rejecting, signal: controller.signal }), expected);
  });
});

/**
 * Tests that an error in a member's own code, or in the caller's trace callback, neither ends the process nor disturbs
 * other members.
 */

import assert from 'node:assert/strict';
import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { STEADY_ELECTION_MS, waitUntil } from '@quorate/testkit/common/waiting';
import { type Member, type MemberStore, type OpenOptions, open, StoreError } from '../../src/index.js';

const root = mkdtempSync(path.join(tmpdir(), 'quorate-halt-'));
after(() => rmSync(root, { recursive: true, force: true }));

function optionsOf(name: string, electionMs = STEADY_ELECTION_MS): OpenOptions {
  const dir = mkdtempSync(path.join(root, 'member-'));
  return { name, dir, heartbeatMs: 20, electionMs, peer: { listen: '127.0.0.1:0' } };
}

/** Makes every command fail on this member. */
function breakStore(member: Member): void {
  Object.assign(member.executor.store(), {
    apply: () => {
      throw new Error('the store is broken');
    },
  });
}

describe('a member whose data directory was replaced with an older copy', () => {
  it('stops with an error that explains how to recover, while the other members keep running', async () => {
    const first = await open(optionsOf('node1'));
    const join: OpenOptions['join'] = (request) => first.cluster.join(request);
    const options = optionsOf('node2');
    const second = await open({ ...options, join });
    const third = await open({ ...optionsOf('node3'), join });
    for (const member of [second, third]) await waitUntil(() => member.cluster.status().role === 'follower');
    await second.close();
    const copy = `${options.dir}-copy`;
    cpSync(options.dir, copy, { recursive: true });
    const again = await open(options);
    await again.ready();
    for (let n = 0; n < 10; n += 1) await first.kv.put('a', `${n}`);
    await waitUntil(() => again.cluster.status().persistedIndex >= first.cluster.status().commitIndex);
    await again.close();
    rmSync(options.dir, { recursive: true });
    cpSync(copy, options.dir, { recursive: true });
    // Each start has another port, so the copy starts only as a declared move.
    rmSync(path.join(options.dir, 'last-start'));
    const expected = { name: 'StoreError', code: 'data-folder', outcome: 'unknown' };
    const reason = await open(options).then(
      (old) => old.stopped,
      (error: unknown) => error as Error,
    );
    assert.ok(reason instanceof StoreError);
    assert.deepEqual({ name: reason.name, code: reason.code, outcome: reason.outcome }, expected);
    assert.match(reason.message, /^this member has lost part of its log: .* Move it aside, and start/);
    await first.kv.put('b', 'c');
    await Promise.all([first.close({ timeoutMs: 500 }), third.close({ timeoutMs: 500 })]);
  });
});

describe('a member that is removed from its cluster', () => {
  for (const remover of ['its own program', 'another member']) {
    it(`its worker rejects unless it has asked for that: removed by ${remover}`, async (t) => {
      const first = await open(optionsOf('node1'));
      const second = await open({ ...optionsOf('node2'), join: (request) => first.cluster.join(request) });
      t.after(() => Promise.all([first, second].map((store) => store.close({ timeoutMs: 500 }))));
      await second.ready();

      const ending = second
        .queue('mail')
        .work(() => {})
        .then(() => 'quiet', String);
      const isOwn = remover === 'its own program';
      await (isOwn ? second : first).cluster.remove(second.cluster.status().id);
      assert.match(await ending, isOwn ? /^quiet$/ : /the store has stopped: .*was removed from the cluster/);
    });
  }
});

describe('internal errors', () => {
  it('an internal error stops the member and fails its pending requests', async () => {
    const events: [string, unknown][] = [];
    const options = {
      ...optionsOf('alone'),
      trace: { event: (name: string, data: unknown) => events.push([name, data]) },
    };
    const member = await open(options);
    await member.kv.put('a', 'b');
    breakStore(member);
    // This test has made store.apply() throw. Use create() to trigger the error, because a plain put bypasses
    // store.apply().
    await assert.rejects(member.kv.create('c', 'd'), { name: 'StoreError', outcome: 'unknown' });
    const reason = await member.stopped;
    assert.ok(reason instanceof StoreError);
    assert.match(reason.message, /this member is stopping after an internal error: the store is broken/);
    assert.equal((reason.cause as Error).message, 'the store is broken');
    assert.deepEqual(events.at(-1), ['halted', { reason: reason.message }]);
    await assert.rejects(member.kv.put('e', 'f'), { code: 'stopped', outcome: 'rejected' });
    await member.close();
    const again = await open(options);
    assert.equal((await again.kv.get('c'))?.value.toString(), 'd');
    await again.close();
  });

  it('every later call names the cause, and says to open the store again', async () => {
    const store = await open(optionsOf('alone'));
    const job = await store.queue('mail').add('hello');
    const cache = await store.cache({ prefix: 'flags/' });
    // A logger reads every property, and that must not count as taking `stopped`.
    Object.values(store);
    breakStore(store);
    await assert.rejects(store.kv.create('a', 'b'), { outcome: 'unknown', message: /the store is broken/ });

    const calls = [
      () => store.kv.get('a'),
      () => store.kv.put('a', 'b'),
      () => store.auth.kvOf('root').get('a'),
      () => store.auth.users(),
      () => store.auth.addRole('readers'),
      () => store.cluster.members(),
      () => store.cluster.transferLeadership(),
      () => store.lock('report'),
      () => store.cache({ prefix: 'flags/' }),
      () => store.watch().batches().next(),
      () => store.leader('boss').next(),
      () => store.channel('news').subscribe(() => {}),
      () => store.queue('mail').finished(job.id),
      () => store.queue('mail').work(() => {}),
    ];
    const message = /^the store has stopped; fix the cause, and open it again: .* the store is broken$/;
    for (const call of calls) {
      await assert.rejects(call, { kind: 'unavailable', code: 'stopped', message }, String(call));
    }
    for (const read of [() => cache.get('a'), () => cache.size, () => [...cache]]) assert.throws(read, { message });
    await store.close();
  });

  it('a program can open its store again on `stopped`, and its first worker rejects', async () => {
    const options = optionsOf('alone');
    const done: unknown[] = [];
    const workers: Promise<unknown>[] = [];
    const start = async (): Promise<MemberStore> => {
      const store = await open(options);
      workers.push(
        store
          .queue('mail')
          .work((job) => void done.push(job.value))
          .catch(String),
      );
      return store;
    };

    const first = await start();
    const reopened = first.stopped.then(start);
    await first.queue('mail').finished((await first.queue('mail').add('before')).id);
    breakStore(first);
    await assert.rejects(first.kv.create('a', 'b'));

    const second = await reopened;
    await second.queue('mail').finished((await second.queue('mail').add('after')).id);
    await second.close();
    assert.match(String(await workers[0]), /the store is broken/);
    assert.equal(await workers[1], undefined);
    assert.deepEqual(done, ['before', 'after']);
  });

  it('a worker ends quietly if the member fails only after the program has called close()', async () => {
    const store = await open(optionsOf('alone'));
    await store.queue('mail').add('hello');
    await store.queue('mail').work(async () => {
      void store.close();
      breakStore(store);
      await store.kv.create('a', 'b').catch(() => {});
    });
    assert.match(String(await store.stopped), /the store is broken/);
  });

  it('the remaining members elect a new leader after an internal error stops the leader', async () => {
    const first = await open(optionsOf('node1'));
    const join: OpenOptions['join'] = (request) => first.cluster.join(request);
    const others = [
      await open({ ...optionsOf('node2', 1_000), join }),
      await open({ ...optionsOf('node3', 1_000), join }),
    ];
    for (const member of others) await waitUntil(() => member.cluster.status().role === 'follower');
    breakStore(first);
    await assert.rejects(first.kv.create('a', 'b'), { outcome: 'unknown' });
    assert.ok((await first.stopped) instanceof StoreError);
    const [second] = others as readonly Member[] as [Member];
    await waitUntil(
      () => second.executor.hasLeader() && second.cluster.status().leaderId !== first.cluster.status().id,
    );
    await waitUntil(() => second.kv.put('c', 'd'), 'the next leader takes writes');
    assert.equal((await second.kv.get('a'))?.value.toString(), 'b');
    await Promise.all(others.map((member) => member.close({ timeoutMs: 1_000 })));
  });
});

describe('errors thrown by the trace callback', () => {
  const trace = {
    event: (name: string): void => {
      throw new Error(`no event is liked, ${name} neither`);
    },
  };

  it('the error is passed to `onFault` and the member keeps running', async () => {
    const faults: unknown[] = [];
    const member = await open({ ...optionsOf('alone'), trace, onFault: (error) => faults.push(error) });
    await member.kv.put('a', 'b');
    assert.equal((await member.kv.get('a'))?.value.toString(), 'b');
    await member.close();
    assert.ok(faults.length > 1);
    for (const fault of faults) assert.match((fault as Error).message, /no event is liked/);
  });

  it('a single process warning is emitted if `onFault` is not set', async () => {
    const warnings: Error[] = [];
    const onWarning = (warning: Error): void => {
      if (warning.name === 'QuorateWarning') warnings.push(warning);
    };
    process.on('warning', onWarning);
    const member = await open({ ...optionsOf('alone'), trace });
    await member.kv.put('a', 'b');
    await member.close();
    process.off('warning', onWarning);
    assert.deepEqual(warnings.length, 1);
    assert.match(
      warnings[0]?.message ?? '',
      /a Quorate member's trace callback threw an error; the member keeps running/,
    );
  });
});

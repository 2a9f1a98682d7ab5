/** Tests that processes of release 0.3.0 share a schedule with the present ones. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, describe, test } from 'node:test';
import { type ClientStore, connect, type Run } from '@quorate/client';
import { EtcdServers, QUORATE_ETCD, waitUntil } from '@quorate/testkit';
import { Programs } from '../processes/programs.js';

/** A call of schedule() that is due every second. */
interface Part {
  /** Planned times of the runs that have begun here. */
  readonly begun: number[];
  /** Lets the runs end, which otherwise wait for their signal and then throw. */
  finish(): void;
  stop(): Promise<void>;
}

function takePart(store: ClientStore, name: string, isQuick = true): Part {
  const begun: number[] = [];
  const [stopping, finishing] = [new AbortController(), new AbortController()];
  const work = async ({ plannedAt, signal }: Run): Promise<void> => {
    begun.push(plannedAt.getTime());
    if (isQuick || finishing.signal.aborted) return;
    await Promise.race([once(signal, 'abort'), once(finishing.signal, 'abort')]);
    if (!finishing.signal.aborted) signal.throwIfAborted();
  };
  const scheduled = store.schedule(name, '* * * * * *', work, { signal: stopping.signal });
  const stop = async (): Promise<void> => {
    stopping.abort();
    await scheduled;
  };
  return { begun, finish: () => finishing.abort(), stop };
}

async function runsOf({ begun }: Part, count: number): Promise<number> {
  await waitUntil(() => begun.length >= count, `${count} runs begin`);
  return begun[0] as number;
}

describe('schedule compatibility between releases', { concurrency: true }, () => {
  const programs = new Programs();
  let servers: EtcdServers;
  let old: ClientStore;
  let ours: ClientStore;
  before(async () => {
    servers = await EtcdServers.start({ command: QUORATE_ETCD });
    old = await (await programs.connectOf('0.3.0'))(servers.endpoints);
    ours = await connect(servers.endpoints);
  });
  after(async () => {
    await Promise.all([old.close(), ours.close()]);
    await servers.stop();
    programs.remove();
  });
  const inLine = (name: string, count: number): Promise<unknown> =>
    waitUntil(
      async () => (await ours.kv.range({ prefix: `quorate/schedules/${name}/run/` })).count === count,
      'the old process waits for the lock',
    );

  test('no scheduled run is duplicated during an upgrade or a rollback', async () => {
    const first = takePart(old, 'a');
    await waitUntil(async () => (await ours.schedules({ prefix: 'a' })).length === 1, 'the old process records a run');
    const second = takePart(ours, 'a');
    const both = first.begun.length + 3;
    await waitUntil(() => first.begun.length + second.begun.length >= both, 'both take part');
    await first.stop();
    await runsOf(second, second.begun.length + 1);
    const third = takePart(old, 'a');
    await second.stop();
    await runsOf(third, 1);
    await third.stop();
    const all = [first, second, third].flatMap(({ begun }) => begun);
    assert.deepEqual(all, [...new Set(all)]);
  });

  test('the old release does not start a run while the new release has a run in progress', async () => {
    const long = takePart(ours, 'b', false);
    await runsOf(long, 1);
    const waiting = takePart(old, 'b');
    await inLine('b', 2);
    const endMs = Date.now();
    long.finish();
    await long.stop();
    assert.ok((await runsOf(waiting, 1)) > endMs);
    await waiting.stop();
  });

  test('the new release does not start a run while the old release has a run in progress', async () => {
    const long = takePart(old, 'c', false);
    const plannedMs = await runsOf(long, 1);
    const waiting = takePart(ours, 'c');
    await waitUntil(() => Date.now() > plannedMs + 2_500, 'two more runs fall due');
    assert.deepEqual((await ours.scheduled('c').status())?.running, { process: old.processName });
    const endMs = Date.now();
    long.finish();
    await long.stop();
    assert.ok((await runsOf(waiting, 1)) > endMs);
    await waiting.stop();
  });

  test('the new release takes over a schedule when the old release is stopped during a run', async () => {
    const stopped = takePart(old, 'd', false);
    await runsOf(stopped, 1);
    const later = takePart(ours, 'd');
    await waitUntil(async () => (await ours.scheduled('d').status())?.processes.length === 1, 'our process joins');
    const { processes } = (await ours.scheduled('d').status()) ?? assert.fail();
    await stopped.stop();
    assert.equal(await runsOf(later, 1), 1_000 * Math.floor((processes[0]?.startedAt ?? 0) / 1_000));
    await later.stop();
  });

  test('an interrupted run is retried even if the old release has since completed a later run', async () => {
    const stopped = takePart(ours, 'e', false);
    const plannedMs = await runsOf(stopped, 1);
    const waiting = takePart(old, 'e', false);
    await inLine('e', 2);
    await stopped.stop();
    await runsOf(waiting, 1);
    waiting.finish();
    await waiting.stop();
    const later = takePart(ours, 'e');
    assert.equal(await runsOf(later, 1), plannedMs);
    await later.stop();
  });

  test('an interrupted run is not retried if the old release has since completed that run', async () => {
    const stopped = takePart(ours, 'f', false);
    const plannedMs = await runsOf(stopped, 1);
    await stopped.stop();
    // Which release wins a run is chance, so this write stands in for an old process that had waited for the same run.
    await old.kv.put('quorate/schedules/f/last', new Date(plannedMs).toISOString());
    const later = takePart(ours, 'f');
    assert.ok((await runsOf(later, 1)) > plannedMs);
    await later.stop();
  });
});

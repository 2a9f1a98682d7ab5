/** Tests watches and leases against etcd and Quorate, including when members die. */

import assert from 'node:assert/strict';
import { once } from 'node:events';
import { after, before, describe, test } from 'node:test';
import { CONDITION_TIMEOUT_MS, STEADY_FLAGS, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { Client, StoreError, type WatchBatch, type WatchEvent } from '../src/index.js';
import { TestClock } from './clock.js';
import { failure } from './failure.js';
import { type Kind, type Servers, skipOf, startServers } from './servers.js';
import { streamsOf } from './streams.js';

const TIMEOUT = { timeout: 3 * CONDITION_TIMEOUT_MS };

for (const kind of ['etcd', 'quorate'] as const satisfies readonly Kind[]) {
  describe(`watches and leases on ${kind}`, { skip: skipOf(kind), ...TIMEOUT }, () => {
    let servers: Servers;
    let client: Client;
    before(async () => {
      servers = await startServers(kind, { members: 3, flags: STEADY_FLAGS });
      client = new Client({ endpoints: servers.endpoints });
    });
    after(async () => {
      await client.close();
      await servers.stop();
    });

    test('a watch reports every put and delete since its start revision, including previous values', async () => {
      const { revision } = await storeOf(client).kv.put('w/a', '1');
      await storeOf(client).kv.put('w/a', '2');
      await storeOf(client).kv.put('elsewhere', '3');
      await storeOf(client).kv.delete('w/a');
      const seen: string[] = [];
      for await (const event of storeOf(client).watch({ prefix: 'w/', startRevision: revision, previous: true })) {
        seen.push(show(event));
        if (seen.length === 3) break;
      }
      assert.deepEqual(seen, [`put w/a=1 was nothing`, `put w/a=2 was 1`, `delete w/a= was 2`]);
    });

    test('a watch without a start revision begins with an empty batch, and omits filtered events', async () => {
      const batches = storeOf(client).watch({ key: 'f', noPut: true }).batches();
      const first = await batches.next();
      assert.deepEqual((first.value as WatchBatch).events, []);
      await storeOf(client).kv.put('f', '1');
      const { revision } = await storeOf(client).kv.delete('f');
      const second = await batches.next();
      assert.equal((second.value as WatchBatch).revision, revision);
      assert.deepEqual(
        (second.value as WatchBatch).events.map(({ type }) => type),
        ['delete'],
      );
      await batches.return();
    });

    test('a watch on a compacted revision fails with an error that reports the oldest available revision', async () => {
      const { revision } = await storeOf(client).kv.put('c', '1');
      await storeOf(client).kv.put('c', '2');
      await storeOf(client).kv.compact(revision + 1);
      // The compaction may have gone to the leader. This read makes the watch's member apply it too.
      await storeOf(client).kv.get('c');
      const error = await failure(drain(storeOf(client).watch({ key: 'c', startRevision: revision })));
      assert.deepEqual([error.etcdName, error.compactRevision], ['Compacted', revision + 1]);
    });

    test('a watch ends without an error when it is aborted', async () => {
      const stop = new AbortController();
      const watch = storeOf(client).watch({ key: 'q', signal: stop.signal });
      const over = drain(watch);
      await waitUntil(() => watch.nextRevision > 0, 'the watch stands');
      stop.abort();
      await over;
    });

    test('a lease is renewed automatically, and revoking it deletes its keys', async () => {
      const lease = await storeOf(client).leases.grant(5);
      await storeOf(client).kv.put('leased', 'x', { lease: lease.id });
      let lastSeconds = Number.POSITIVE_INFINITY;
      await waitUntil(async () => {
        const { remainingSeconds } = await lease.timeToLive();
        const wasRenewed = remainingSeconds > lastSeconds;
        lastSeconds = remainingSeconds;
        return wasRenewed;
      }, 'the remaining time grows again');
      const { remainingSeconds, keys } = await lease.timeToLive({ keys: true });
      assert.ok(remainingSeconds >= 0, `${remainingSeconds} s remain`);
      assert.deepEqual(keys.map(String), ['leased']);
      assert.equal(lease.signal.aborted, false);
      assert.ok((await storeOf(client).leases.list()).includes(lease.id));
      await lease.revoke();
      assert.equal(await storeOf(client).kv.get('leased'), undefined);
      assert.equal((await lease.timeToLive()).remainingSeconds, -1);
      assert.equal(await storeOf(client).leases.keepAliveOnce(lease.id), 0);
    });

    test('a lease revoked by another caller is reported as lost', async (t) => {
      const clock = new TestClock(t);
      const holder = new Client({ endpoints: servers.endpoints });
      const other = new Client({ endpoints: servers.endpoints });
      const lease = await storeOf(holder).leases.grant(6);
      await storeOf(other).leases.revoke(lease.id);
      await other.close();
      const lost = once(lease.signal, 'abort');
      // Advance the clock by half the TTL. The client then tries to renew the revoked lease, but does not yet consider
      // the lease expired.
      clock.pass(3_000);
      await lost;
      await holder.close();
      assert.ok(lease.signal.reason instanceof StoreError);
      assert.equal(lease.signal.reason.etcdName, 'LeaseNotFound');
    });

    test('a watch and a lease survive a member crash without missed or duplicate events', async (t) => {
      // The watch must begin at the first member, which the earlier client has left if that member ever stalled.
      await client.close();
      client = new Client({ endpoints: servers.endpoints });
      await client.maintenance.status({ endpoint: servers.member(0).address });
      const streams = streamsOf(t, client);
      const watch = storeOf(client).watch({ prefix: 'd/' });
      const seen: WatchEvent[] = [];
      const watching = (async () => {
        for await (const event of watch) if (seen.push(event) === 60) return;
      })();
      await waitUntil(() => watch.nextRevision > 0, 'the watch stands');
      const lease = await storeOf(client).leases.grant(20);
      await storeOf(client).kv.put('survivor', 'x', { lease: lease.id });
      // The test kills the first member, which serves the watch. Write through the other members, so that the kill does
      // not stop the writes.
      const writer = new Client({ endpoints: servers.endpoints.slice(1), callTimeoutMs: CONDITION_TIMEOUT_MS });
      for (let index = 0; index < 60; index += 1) {
        if (index === 20) await servers.member(0).kill();
        await putSurely(writer, `d/${index}`, `${index}`);
      }
      await watching;
      assert.deepEqual(
        seen.map(({ keyValue }) => keyValue.value.toString()),
        Array.from({ length: 60 }, (_, index) => `${index}`),
      );
      assert.ok(streams() >= 2);
      assert.equal(lease.signal.aborted, false);
      assert.ok((await lease.timeToLive()).remainingSeconds > 0);
      assert.equal((await storeOf(client).kv.get('survivor'))?.value.toString(), 'x');
      await lease.revoke();
      await writer.close();
      servers.member(0).start();
    });
  });
}

/**
 * Writes a key exactly once. Retrying after an unknown outcome is safe, because create() writes only if the key is
 * missing.
 */
async function putSurely(client: Client, key: string, value: string): Promise<void> {
  await waitUntil(async () => {
    await storeOf(client).kv.create(key, value, { deadlineMs: 2_000 });
    return true;
  }, `${key} is put`);
}

async function drain(events: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of events);
}

function show({ type, keyValue, previous }: WatchEvent): string {
  return `${type} ${keyValue.key.toString()}=${keyValue.value.toString()} was ${previous?.value.toString() ?? 'nothing'}`;
}

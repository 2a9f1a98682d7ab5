/**
 * Three heavy but legitimate loads: slow watchers, mass read timeouts, and concurrent large range requests. Each
 * function fails if a call is refused, a watch ends or misses an event, or a connection closes.
 */
import assert from 'node:assert/strict';
import { SERVICES, type WatchResponse } from '@quorate/proto';
import { waitUntil } from '@quorate/testkit';
import type { ForeignMember, ForeignSystem } from '../support/systems.js';
import { EtcdClient, isTimeout } from './etcd-client.js';
import { Probe, type ProbeResult } from './probe.js';

const { Put, Range, Txn } = SERVICES['etcdserverpb.KV'];
const { Watch } = SERVICES['etcdserverpb.Watch'];
const PUTS_PER_TXN = 100;
const LISTED_VALUE = Buffer.alloc(100, 'v');
const LONG = { timeoutMs: 600_000 };

/** Sets a long election timeout, so that briefly pausing the leader does not cause an election. */
export const FLAGS: Readonly<Record<string, string>> = { 'election-timeout': '10000' };

/** A slow watcher with its own stream. After each response, it stops reading for up to `busyMs` milliseconds. */
class SlowWatch {
  readonly revisions: number[] = [];
  isCreated = false;
  end: string | undefined;

  constructor(client: EtcdClient, key: Buffer, busyMs: number) {
    const stream = client.stream(Watch);
    stream.on('data', ({ created, canceled, cancelReason, events }: WatchResponse) => {
      if (created) this.isCreated = true;
      if (canceled) this.end = cancelReason;
      for (const { kv } of events) this.revisions.push(kv?.modRevision ?? 0);
      if (events.length === 0 || busyMs === 0) return;
      stream.pause();
      setTimeout(() => stream.resume(), Math.random() * busyMs);
    });
    stream.on('error', ({ message }: Error) => {
      this.end ??= message;
    });
    stream.write({ createRequest: { key } });
  }

  /** Whether the watch has ended or has received the given number of events. */
  isDone(events: number): boolean {
    return this.revisions.length >= events || this.end !== undefined;
  }
}

export interface SlowWatches {
  readonly watches: number;
  readonly connections: number;
  readonly puts: number;
  readonly valueBytes: number;
  readonly busyMs: number;
}

/** Opens many slow watches on one key while a writer updates the key rapidly. */
export async function watchSlowly(member: ForeignMember, sizes: SlowWatches): Promise<ProbeResult> {
  const clients = Array.from({ length: sizes.connections }, () => new EtcdClient(member.endpoint));
  const writer = new EtcdClient(member.endpoint);
  const key = Buffer.from('slow');
  try {
    const watches = Array.from({ length: sizes.watches }, (_, index) => {
      return new SlowWatch(clients[index % clients.length] as EtcdClient, key, sizes.busyMs);
    });
    await waitUntil(() => watches.every(({ isCreated }) => isCreated), 'all watches', LONG);
    return await besideProbe(member, async () => {
      const puts = Array.from({ length: sizes.puts }, (_, index) => {
        return writer.call(Put, { key, value: Buffer.alloc(sizes.valueBytes, index) });
      });
      const revisions = (await Promise.all(puts)).map(({ header }) => header?.revision ?? 0).toSorted((a, b) => a - b);
      await waitUntil(() => watches.every((watch) => watch.isDone(sizes.puts)), 'all events', LONG);
      for (const watch of watches) assert.deepEqual([watch.end, watch.revisions], [undefined, revisions]);
    });
  } finally {
    for (const client of [...clients, writer]) client.close();
  }
}

export interface Timeouts {
  readonly reads: number;
  readonly timeoutMs: number;
}

/**
 * Makes many reads on one member time out together, by pausing all other members. A watch on the same connection as the
 * reads must survive.
 */
export async function timeOutTogether(system: ForeignSystem, { reads, timeoutMs }: Timeouts): Promise<ProbeResult> {
  const [member, ...others] = system.members as [ForeignMember, ...ForeignMember[]];
  const client = new EtcdClient(member.endpoint);
  const key = Buffer.from('here');
  try {
    const watch = new SlowWatch(client, key, 0);
    await waitUntil(() => watch.isCreated, 'the watch');
    for (const { pid } of others) process.kill(pid as number, 'SIGSTOP');
    let timedOut: readonly boolean[];
    try {
      const calls = Array.from({ length: reads }, async () => client.call(Range, { key }, timeoutMs));
      timedOut = (await Promise.allSettled(calls)).map((call) => call.status === 'rejected' && isTimeout(call.reason));
    } finally {
      for (const { pid } of others) process.kill(pid as number, 'SIGCONT');
    }
    assert.equal(timedOut.filter(Boolean).length, reads);
    return await besideProbe(member, async () => {
      await client.call(Put, { key, value: key });
      await waitUntil(() => watch.isDone(1), 'the event');
      assert.equal(watch.end, undefined);
    });
  } finally {
    client.close();
  }
}

export interface Lists {
  readonly lists: number;
  readonly keys: number;
}

/** One client asks for all keys many times at once. */
export async function listAtOnce(member: ForeignMember, { lists, keys }: Lists): Promise<ProbeResult> {
  const client = new EtcdClient(member.endpoint);
  try {
    for (let from = 0; from < keys; from += PUTS_PER_TXN) {
      const success = Array.from({ length: PUTS_PER_TXN }, (_, index) => {
        return { requestPut: { key: Buffer.from(`list/${from + index}`), value: LISTED_VALUE } };
      });
      await client.call(Txn, { success });
    }
    const all = { key: Buffer.from('list/'), rangeEnd: Buffer.from('list0') };
    return await besideProbe(member, async () => {
      const answers = await Promise.all(
        Array.from({ length: lists }, async () => (await client.call(Range, all)).kvs.length),
      );
      assert.deepEqual(
        answers,
        Array.from({ length: lists }, () => keys),
      );
    });
  } finally {
    client.close();
  }
}

async function besideProbe(member: ForeignMember, load: () => Promise<void>): Promise<ProbeResult> {
  const probe = new Probe(member.endpoint);
  try {
    await load();
    return await probe.stop();
  } finally {
    probe.kill();
  }
}

/** A Redis primary with two replicas and three Sentinels. */
import { writeFileSync } from 'node:fs';
import path from 'node:path';
import { freePorts, waitUntil } from '@quorate/testkit';
import { type RedisProcess, redisChannel, redisClient, spawnRedis, startRedis } from './redis.js';
import type { Messaging } from './rows.js';

const HOST = '127.0.0.1';
const GROUP = 'bench';
/** The members' election timeout. Sentinel's own default is 30 s. */
const DOWN_AFTER_MS = 1_000;

export interface Replicated {
  /** The servers' process ids, with the leader first. */
  readonly pids: readonly number[];
  readonly channel: Messaging;
}

/** Registers a step that undoes a part of the setup. */
export type Defer = (step: () => unknown) => void;

export async function startSentinels(newDirectory: () => string, defer: Defer): Promise<Replicated> {
  const ports = await freePorts(6);
  const [primary = 0] = ports;
  const started = ({ pid, stop }: RedisProcess): number => {
    defer(stop);
    return pid;
  };

  const pids: number[] = [];
  for (const port of ports.slice(0, 3)) {
    const role = port === primary ? ['--repl-diskless-sync-delay', '0'] : ['--replicaof', HOST, String(primary)];
    pids.push(started(await startRedis(newDirectory(), port, role)));
  }
  await waitForInfo(primary, /slave0:.*online.*slave1:.*online/s);

  const sentinels = ports.slice(3).map((port) => ({ host: HOST, port }));
  for (const { port } of sentinels) {
    const file = path.join(newDirectory(), 'sentinel.conf');
    const lines = [
      `bind ${HOST}`,
      `port ${port}`,
      `sentinel monitor ${GROUP} ${HOST} ${primary} 2`,
      `sentinel down-after-milliseconds ${GROUP} ${DOWN_AFTER_MS}`,
      // By default, a split vote is repeated only after six minutes.
      `sentinel failover-timeout ${GROUP} ${5 * DOWN_AFTER_MS}`,
    ];
    writeFileSync(file, lines.join('\n'));
    started(await spawnRedis([file, '--sentinel'], '+monitor'));
  }
  for (const { port } of sentinels) await waitForInfo(port, /slaves=2,sentinels=3/);

  // Without failoverDetector, a client would stay at a frozen primary.
  const channel = redisChannel('news', { sentinels, name: GROUP, failoverDetector: true, maxRetriesPerRequest: null });
  return { pids, channel };
}

async function waitForInfo(port: number, pattern: RegExp): Promise<void> {
  const client = redisClient(port);
  try {
    await waitUntil(async () => pattern.test(String(await client.info())), `Redis reports ${pattern}`);
  } finally {
    client.disconnect();
  }
}

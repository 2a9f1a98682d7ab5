/**
 * Measures requests that arrive alone, in etcd, in Quorate, and in three bare Node.js processes (bare-member.ts). The
 * bare processes show the least time and memory that any store in Node.js needs on this machine.
 *
 * All three clusters are new and run at the same time. They take turns, so that each gets one put and one linearizable
 * read a second. etcd and Quorate then serve WARM_UP_REQUESTS at full speed, and are measured again.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { PutRequest, RangeRequest } from '@quorate/proto';
import { spreadKey, VALUE } from '../load/fill.js';
import { framed } from '../load/h2load.js';
import { headerBlock, LoadConnection } from '../load/load-connection.js';
import { withCluster } from './cluster.js';
import { median, shown } from './statistics.js';
import { residentBytes, type System, type SystemMember } from './systems.js';

const BARE_MEMBER = fileURLToPath(new URL('bare-member.js', import.meta.url));
const WARM_UP_REQUESTS = 3_000;
const KINDS = ['put', 'read'] as const;
type Kind = (typeof KINDS)[number];

interface Side {
  readonly name: string;
  call(kind: Kind): Promise<void>;
  readonly pids: readonly number[];
}

export interface LoneFigures {
  readonly name: string;
  readonly putMs: number;
  readonly readMs: number;
  /** Resident memory of a member at the end. */
  readonly residentMB: number;
}

/** Opens the connection, which closes when the cluster stops. */
async function connectTo(system: System, { origin }: SystemMember): Promise<Side> {
  const connection = await LoadConnection.open(origin);
  const key = spreadKey(0);
  const requests = {
    put: [headerBlock(origin, '/etcdserverpb.KV/Put'), framed(PutRequest.encode({ key, value: VALUE }))],
    read: [headerBlock(origin, '/etcdserverpb.KV/Range'), framed(RangeRequest.encode({ key }))],
  } as const;
  const call = async (kind: Kind): Promise<void> => {
    const [block, message] = requests[kind];
    const isAnswered = await new Promise<boolean>((resolve) => connection.call(block, message, resolve));
    if (!isAnswered) throw new Error(`${system.name} refused a ${kind}`);
  };
  return { name: system.name === 'etcd' ? 'etcd' : 'Quorate', call, pids: system.members.map(({ pid }) => pid) };
}

async function startBare(cleanUps: (() => void)[]): Promise<Side> {
  const folder = mkdtempSync(path.join(os.tmpdir(), 'bench-bare-'));
  cleanUps.push(() => rmSync(folder, { recursive: true, force: true }));

  const members: ChildProcess[] = [];
  const start = async (...followers: string[]): Promise<string> => {
    const member = spawn(process.execPath, [BARE_MEMBER, folder, ...followers], {
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    members.push(member);
    cleanUps.push(() => member.kill());
    return String((await once(member.stdout, 'data'))[0]).trim();
  };

  const port = Number(await start(await start(), await start()));
  const socket = connect({ port, host: '127.0.0.1', noDelay: true }).on('error', () => {});
  cleanUps.push(() => socket.destroy());

  const messages = { put: Buffer.alloc(VALUE.length, 1), read: Buffer.alloc(2) };
  let calls = 0;
  const call = async (kind: Kind): Promise<void> => {
    messages[kind][1] = calls++;
    socket.write(messages[kind]);
    await once(socket, 'data');
  };
  return { name: 'bare Node.js', call, pids: members.map(({ pid }) => pid ?? 0) };
}

async function inTurns(sides: readonly Side[], seconds: number): Promise<LoneFigures[]> {
  const results = sides.map((side) => ({ side, put: [] as number[], read: [] as number[] }));
  const gapMs = 1000 / KINDS.length / sides.length;

  for (let second = 0; second < seconds; second++) {
    for (const kind of KINDS) {
      for (const result of results) {
        // A random gap keeps the calls out of step with the members' heartbeats.
        await sleep(gapMs * (0.75 + Math.random() / 2));
        const begunMs = performance.now();
        await result.side.call(kind);
        result[kind].push(performance.now() - begunMs);
      }
    }
  }

  return results.map(({ side, put, read }) => ({
    name: side.name,
    putMs: median(put),
    readMs: median(read),
    residentMB: median(side.pids.map((pid) => residentBytes(pid))) / 1e6,
  }));
}

async function coldAndWarm(sides: readonly Side[], bare: Side, seconds: number): Promise<LoneFigures[]> {
  const cold = await inTurns([...sides, bare], seconds);
  // The bare processes get no warm-up: their messages have no framing, so they need a pause between calls.
  for (const side of sides) {
    for (let sent = 0; sent < WARM_UP_REQUESTS; sent += KINDS.length) for (const kind of KINDS) await side.call(kind);
  }
  const warmed = sides.map((side) => ({ ...side, name: `${side.name}, after ${shown(WARM_UP_REQUESTS)} requests` }));
  return [...cold, ...(await inTurns(warmed, seconds))];
}

export async function measureLoneRequests(seconds: number, timeoutMs: number): Promise<LoneFigures[]> {
  const cleanUps: (() => void)[] = [];
  const cleanUp = (): void => {
    for (const step of cleanUps.toReversed()) step();
  };
  process.once('exit', cleanUp);

  try {
    return await withCluster('etcd', { timeoutMs }, (etcd, etcdLeader) =>
      withCluster('quorate', { timeoutMs }, async (quorate, leader) =>
        coldAndWarm(
          [await connectTo(etcd, etcdLeader), await connectTo(quorate, leader)],
          await startBare(cleanUps),
          seconds,
        ),
      ),
    );
  } finally {
    process.off('exit', cleanUp);
    cleanUp();
  }
}

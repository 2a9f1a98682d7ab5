/**
 * Measures calls that come alone, in etcd, in Quorate, and in three bare Node.js processes (bare-member.ts). The bare processes show the
 * least time and memory that any store in Node.js needs on this machine. Prints a table of medians.
 *
 *     node bench/dist/etcd/lone-calls.js [--seconds 60]
 *
 * All three clusters are new and run at the same time. They take turns, so that each gets one put and one linearizable read a second.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { connect } from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { parseArgs } from 'node:util';
import { PutRequest, RangeRequest } from '@quorate/proto';
import { leaderMember, machine } from './cluster.js';
import { framed } from './h2load.js';
import { headerBlock, LoadConnection } from './load-connection.js';
import { median } from './report.js';
import { spreadKey, VALUE } from './rows.js';
import { residentBytes, System, type SystemName } from './systems.js';

const BARE_MEMBER = fileURLToPath(new URL('bare-member.js', import.meta.url));
const KINDS = ['put', 'read'] as const;
type Kind = (typeof KINDS)[number];

interface Side {
  readonly name: string;
  call(kind: Kind): Promise<void>;
  readonly pids: readonly number[];
}

const { values } = parseArgs({ options: { seconds: { type: 'string', default: '60' } } });
const seconds = Number(values.seconds);
if (!(Number.isInteger(seconds) && seconds > 0)) throw new Error('--seconds needs a positive whole number');
const cleanUps: (() => unknown)[] = [];

async function startSystem(name: SystemName): Promise<Side> {
  const system = await System.create(name);
  cleanUps.push(() => system.destroy());
  system.start();
  const { origin } = await leaderMember(system);
  const connection = await LoadConnection.open(origin);
  cleanUps.push(() => connection.close());
  const key = spreadKey(0);
  const requests = {
    put: [headerBlock(origin, '/etcdserverpb.KV/Put'), framed(PutRequest.encode({ key, value: VALUE }))],
    read: [headerBlock(origin, '/etcdserverpb.KV/Range'), framed(RangeRequest.encode({ key }))],
  } as const;
  const call = async (kind: Kind): Promise<void> => {
    const [block, message] = requests[kind];
    const isAnswered = await new Promise<boolean>((resolve) => connection.call(block, message, resolve));
    if (!isAnswered) throw new Error(`${name} refused a ${kind}`);
  };
  return { name, call, pids: system.members.map(({ pid }) => pid) };
}

async function startBare(): Promise<Side> {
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
  const socket = connect({ port, host: '127.0.0.1', noDelay: true });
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

try {
  const sides = [await startSystem('etcd'), await startSystem('quorate'), await startBare()];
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
  console.log(`${machine()}, Node.js ${process.version}\n\n| | put, ms | read, ms | a member, MB |\n|---|---|---|---|`);
  for (const { side, put, read } of results) {
    const memory = (median(side.pids.map(residentBytes)) / 1e6).toFixed(0);
    console.log(`| ${side.name} | ${median(put).toFixed(2)} | ${median(read).toFixed(2)} | ${memory} |`);
  }
} finally {
  for (const cleanUp of cleanUps.toReversed()) await cleanUp();
}

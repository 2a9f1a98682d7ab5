/** Helpers that query a running cluster through etcd's API and check the machine for required tools. */
import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { RangeRequest, RangeResponse, StatusRequest, StatusResponse } from '@quorate/proto';
import { framed } from '../load/h2load.js';
import { headerBlock, LoadConnection } from '../load/load-connection.js';
import { ETCD, ROOT, System, type SystemMember, type SystemName, type SystemOptions } from './systems.js';

const STATUS = '/etcdserverpb.Maintenance/Status';
/**
 * Interval between polls of a member. Each poll opens a connection, so frequent polls disturb the measurement: a 5 ms
 * interval slows a restart by 10%.
 */
export const POLL_MS = 20;
const GRPC_PREFIX_BYTES = 5;
const CALL_TIMEOUT_MS = 1_000;
const REFUSED_PAUSE_MS = 50;
const REFUSED_TIMEOUT_MS = 30_000;
const LEADER_TIMEOUT_MS = 60_000;

/** Returns a member's response to the Status call, or undefined if the member does not answer. */
export async function statusOf(origin: string): Promise<StatusResponse | undefined> {
  const reply = await callOnce(origin, STATUS, StatusRequest.encode({}));
  return reply && StatusResponse.decode(reply);
}

/** Returns true if the member's own copy of the key has reached the given `version`. */
export async function serves(member: SystemMember, key: Uint8Array, version = 1): Promise<boolean> {
  const reply = await callOnce(
    member.origin,
    '/etcdserverpb.KV/Range',
    RangeRequest.encode({ key, serializable: true }),
  );
  return reply !== undefined && (RangeResponse.decode(reply).kvs[0]?.version ?? 0) >= version;
}

/** Starts the member, and waits until it serves the key. */
export async function startServing(member: SystemMember, key: Uint8Array, state?: 'existing'): Promise<void> {
  member.start(state);
  while (!(await serves(member, key))) {
    if (!member.isRunning) throw new Error(`the member has exited:\n${member.logEnd()}`);
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

/**
 * Makes one call over a new connection. Returns the response message, or undefined if the call is refused or
 * unanswered.
 */
export async function callOnce(origin: string, rpc: string, message: Uint8Array): Promise<Uint8Array | undefined> {
  let connection: LoadConnection;
  try {
    connection = await LoadConnection.open(origin);
  } catch {
    return undefined;
  }

  const timer = setTimeout(() => connection.close(), CALL_TIMEOUT_MS);
  try {
    const bytes = await new Promise<Buffer | undefined>((resolve) => {
      connection.callForReply(headerBlock(origin, rpc), framed(message), resolve);
    });
    return bytes === undefined || bytes.length < GRPC_PREFIX_BYTES ? undefined : bytes.subarray(GRPC_PREFIX_BYTES);
  } finally {
    clearTimeout(timer);
    connection.close();
  }
}

/**
 * Retries a call until it succeeds. Retries are needed because Quorate and etcd reject a membership change that closely
 * follows another. A new Quorate cluster also rejects changes to users for a short time.
 */
export async function untilDone(origin: string, rpc: string, message: Uint8Array): Promise<Uint8Array> {
  const giveUpAt = performance.now() + REFUSED_TIMEOUT_MS;
  for (;;) {
    const reply = await callOnce(origin, rpc, message);
    if (reply !== undefined) return reply;
    if (performance.now() > giveUpAt) throw new Error(`${rpc} is refused again and again`);
    await new Promise((resolve) => setTimeout(resolve, REFUSED_PAUSE_MS));
  }
}

/**
 * Waits until all members know the same leader, and returns that leader. Throws with the members' last log lines on
 * timeout.
 */
export async function leaderMember(system: System): Promise<SystemMember> {
  const deadlineMs = performance.now() + LEADER_TIMEOUT_MS;
  while (performance.now() < deadlineMs) {
    const statuses = await Promise.all(system.members.map((member) => statusOf(member.origin)));
    const leaders = new Set(statuses.map((status) => status?.leader ?? 0n));
    const [leader = 0n] = leaders;
    if (leaders.size === 1 && leader !== 0n) {
      const index = statuses.findIndex((status) => status?.header?.memberId === leader);
      const member = system.members[index];
      if (member !== undefined) return member;
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }

  const logs = system.members.map((member) => `${member.name}:\n${member.logEnd()}`);
  throw new Error(
    `${system.name} has no leader that all members know after ${LEADER_TIMEOUT_MS} ms\n${logs.join('\n')}`,
  );
}

/**
 * Starts a new cluster, runs `work` once the cluster has a leader, and removes the cluster. After `timeoutMs` the
 * members are killed and the promise is rejected, so that a stuck measurement cannot hold up the others.
 */
export async function withCluster<T>(
  name: SystemName,
  options: SystemOptions & { readonly timeoutMs?: number | undefined },
  work: (system: System, leader: SystemMember) => Promise<T>,
): Promise<T> {
  const { timeoutMs } = options;
  const system = await System.create(name, options);
  let timer: NodeJS.Timeout | undefined;

  try {
    system.start();
    return await new Promise<T>((resolve, reject) => {
      if (timeoutMs !== undefined) {
        timer = setTimeout(() => reject(new Error(`${name} took more than ${timeoutMs} ms`)), timeoutMs);
      }
      leaderMember(system)
        .then((leader) => work(system, leader))
        .then(resolve, reject);
    });
  } finally {
    clearTimeout(timer);
    await system.destroy();
  }
}

/**
 * Installs h2load and an optimized etcd into the checkout, unless the variable ETCD is set. Throws if either program is
 * unfit.
 */
export function requireTools(): void {
  installTools(process.env['ETCD'] ? 'debian' : 'benchmarks');

  for (const program of ['h2load', ETCD]) {
    try {
      versionOf(program);
    } catch (cause) {
      throw new Error(`cannot run ${program}: the benchmarks need h2load on the PATH, and Go or ETCD=<path of etcd>`, {
        cause,
      });
    }
  }

  // The tests build their etcd without optimization, which would flatter Quorate.
  if (existsSync(ETCD) && /\nbuild\t-gcflags=.*-N\b/.test(readFileSync(ETCD, 'latin1'))) {
    throw new Error(`${ETCD} was built without optimization: set ETCD to the path of a release`);
  }
}

/** Installs h2load, with `benchmarks` also etcd, and puts them on the PATH. */
export function installTools(selection: 'debian' | 'benchmarks'): void {
  const installer = path.join(ROOT, 'tools', 'install-test-tools.sh');
  execFileSync('sh', [installer, selection], { cwd: ROOT, stdio: ['ignore', 2, 2] });
  process.env['PATH'] = `${path.join(ROOT, '.tools', 'bin')}${path.delimiter}${process.env['PATH']}`;
}

export function machine(): string {
  const [cpu] = os.cpus();
  const memory = Math.round(os.totalmem() / 2 ** 30);
  return `${os.cpus().length} cores of ${cpu?.model.trim()}, ${memory} GiB, ${os.type()} ${os.release()}`;
}

export function today(): string {
  return new Date().toLocaleDateString('en-GB', { day: 'numeric', month: 'long', year: 'numeric' });
}

export function versionOf(program: string): string {
  return execFileSync(program, ['--version'], { encoding: 'utf8' }).split('\n')[0]?.trim() ?? '';
}

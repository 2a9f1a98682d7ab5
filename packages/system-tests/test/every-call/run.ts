/**
 * Three member processes call every public function while being killed at random. At the end, and again after a
 * restart, every member's state must match a simple model.
 */

import { readFileSync, truncateSync, writeFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { deserialize } from 'node:v8';
import { Client } from '@quorate/client';
import { SeededRandom } from '@quorate/simulator';
import { ProcessCluster, type ProcessMember, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import type { Orders, Report, Task } from './member.js';
import { PossibleStores, type Written } from './possible-stores.js';
import { readSurface } from './public-types.js';
import type { End } from './writes.js';

export interface RunOptions {
  readonly seed: number;
  /** Maximum number of calls. The run may end earlier at its time limit, but always makes some calls. */
  readonly callsMax: number;
  readonly secondsMax: number;
  /** Number of calls that each member makes before the results are compared with the model. Default: 3,000. */
  readonly callsAtATime?: number;
  /** Node.js flags for the member processes. Default: source maps for stack traces. */
  readonly nodeFlags?: readonly string[];
  readonly progress?: (line: string) => void;
}

export interface RunResult {
  calls: number;
  taken: number;
  refused: number;
  writes: number;
  kills: number;
  /** Names of functions that were called. */
  readonly functions: Set<string>;
}

type Entry = Written | { readonly end: End };

const PACKAGES = ['member', 'client', 'raft'];
const MEMBER_PROGRAM = fileURLToPath(new URL('./member.js', import.meta.url));
/** Name of the file, in the cluster's directory, from which every member reads the fuzzer's settings. */
const ORDERS_FILE = 'orders.json';
const CALLS_AT_A_TIME_DEFAULT = 3_000;
const CALLS_AT_ONCE = 24;
const KILL_CHANCE = 0.5;
const KILL_WITHIN_MS = 5_000;
/** How long to wait for the last requests of a killed member to arrive. */
const SETTLE_MS = 3_000;
/** How long to wait for an exiting process to log its reason. */
const LAST_WORDS_MS = 200;
/** Timeout of a restart. The other members go on with their calls, which take CPU time and move the leadership. */
const RESTART_MS = 120_000;
const LOG_LINES = 40;

export async function callEverything(options: RunOptions): Promise<RunResult> {
  const run = await Run.start(options);
  try {
    return await run.finish();
  } catch (error) {
    // A call that was wrongly accepted may be the cause of a difference from the model.
    throw run.faults.size === 0 ? error : new Error([...run.faults].join('\n\n'), { cause: error });
  } finally {
    await run.stop();
  }
}

class Run {
  readonly #options: RunOptions;
  readonly #cluster: ProcessCluster;
  readonly #surface = readSurface(PACKAGES);
  readonly #stores = new PossibleStores();
  readonly #result: RunResult = { calls: 0, taken: 0, refused: 0, writes: 0, kills: 0, functions: new Set() };
  readonly faults = new Set<string>();
  /** The call counts that each member's process has reported so far. */
  readonly #reported = new Map<string, Pick<Report, 'calls' | 'taken' | 'refused'>>();
  #restarts = 0;

  private constructor(options: RunOptions, cluster: ProcessCluster) {
    this.#options = options;
    this.#cluster = cluster;
  }

  static async start(options: RunOptions): Promise<Run> {
    const cluster = await ProcessCluster.create({
      size: 3,
      command: () => [
        process.execPath,
        ...(options.nodeFlags ?? ['--enable-source-maps']),
        MEMBER_PROGRAM,
        ORDERS_FILE,
      ],
      env: { SERVICE_RAFT_TIMEOUT: '5s', QUORATE_LOG_LEVEL: 'warn' },
    });
    return new Run(options, cluster);
  }

  async finish(): Promise<RunResult> {
    const { seed, callsMax, secondsMax, progress } = this.#options;
    const random = new SeededRandom(seed).stream('run');
    const { members } = this.#cluster;
    await this.#restart(members);
    const endMs = performance.now() + secondsMax * 1_000;
    do {
      const writer = random.pick(members);
      const victims = random.chance(KILL_CHANCE) ? random.pick([members, ...members.map((member) => [member])]) : [];
      // The connections precede the kill. A later one could reach the restarted writer, whose journal has been read
      // already.
      const sockets = await Promise.all(members.map((member) => this.#connect(member)));
      const restarted = this.#kill(victims, random.integer(KILL_WITHIN_MS), writer);
      const called = Promise.all(
        members.map((member, at) =>
          this.#callAt(member, sockets[at] as Socket, member === writer, victims.includes(member)),
        ),
      );
      // Both are awaited at once, or the restart that a fault interrupts would be reported in place of that fault.
      await Promise.all([restarted, called]);
      if (!victims.includes(writer)) this.#followJournal(writer);
      progress?.(
        `${JSON.stringify(summaryOf(this.#result))} revision ${this.#stores.revision} ${Math.round(performance.now() / 1000)} s`,
      );
    } while (this.#result.calls < callsMax && performance.now() < endMs);
    await setTimeout(SETTLE_MS);
    await this.#compare();
    await Promise.all(members.map((member) => member.kill()));
    await this.#restart(members);
    await this.#compare();
    if (this.faults.size > 0) throw new Error('some calls were faulty');
    return this.#result;
  }

  async stop(): Promise<void> {
    await this.#cluster.stop();
  }

  async #restart(members: readonly ProcessMember[]): Promise<void> {
    const orders: Orders = {
      seed: this.#options.seed,
      restarts: this.#restarts++,
      surface: this.#surface,
      endpoints: this.#cluster.members.map(({ address }) => address),
    };
    writeFileSync(path.join(this.#cluster.folder, ORDERS_FILE), JSON.stringify(orders));
    for (const member of members) {
      this.#reported.delete(member.name);
      member.start();
    }
    await this.#cluster.waitReady(RESTART_MS);
  }

  /**
   * Kills `victims` after `afterMs`, then restarts them at once, because the other members may have no quorum without
   * them. Even one victim can break the quorum: the test's random calls may have added members, which raises the quorum
   * size.
   */
  async #kill(victims: readonly ProcessMember[], afterMs: number, writer: ProcessMember): Promise<void> {
    if (victims.length === 0) return;
    await setTimeout(afterMs);
    this.#result.kills += victims.length;
    await Promise.all(victims.map((member) => member.kill()));
    if (victims.includes(writer)) this.#followJournal(writer);
    await this.#restart(victims);
  }

  async #callAt(member: ProcessMember, socket: Socket, mayWrite: boolean, mayEnd: boolean): Promise<void> {
    const { callsAtATime = CALLS_AT_A_TIME_DEFAULT } = this.#options;
    const task: Task = { calls: callsAtATime, atOnce: CALLS_AT_ONCE, mayWrite };
    const report = await this.#ask(socket, task);
    if (report === undefined) {
      if (mayEnd) return;
      await setTimeout(LAST_WORDS_MS);
      throw new Error(`${member.name} ended by itself\n${member.logText(LOG_LINES)}`);
    }
    const { calls = 0, taken = 0, refused = 0 } = this.#reported.get(member.name) ?? {};
    this.#reported.set(member.name, report);
    this.#result.calls += report.calls - calls;
    this.#result.taken += report.taken - taken;
    this.#result.refused += report.refused - refused;
    for (const name of report.functions) this.#result.functions.add(name);
    for (const fault of report.faults) this.faults.add(fault);
  }

  #connect(member: ProcessMember): Promise<Socket> {
    const file = path.join(this.#cluster.folder, `${member.name}.socket`);
    return waitUntil(() => connected(file), `${member.name} takes orders`, {
      evidence: () => member.logText(LOG_LINES),
    });
  }

  /** Sends a task to a member and returns its report, or undefined if the process has exited. */
  async #ask(socket: Socket, task: Task): Promise<Report | undefined> {
    if (socket.destroyed) return undefined;
    try {
      socket.write(`${JSON.stringify(task)}\n`);
      for await (const line of createInterface({ input: socket })) return JSON.parse(line) as Report;
      return undefined;
    } catch (error) {
      // A connection reset means that the member's process was killed before reading the task. Treat the reset like any
      // other exit.
      if (isReset(error)) return undefined;
      throw error;
    } finally {
      socket.destroy();
    }
  }

  /** Moves the writes from the member's journal to the store model, in order. */
  #followJournal({ name }: ProcessMember): void {
    const file = path.join(this.#cluster.folder, `${name}.journal`);
    const lines = readFileSync(file, 'utf8').split('\n');
    truncateSync(file);
    const entries = lines.slice(0, -1).map((line) => deserialize(Buffer.from(line, 'base64')) as Entry);
    for (const [index, entry] of entries.entries()) {
      if (!('command' in entry)) continue;
      const next = entries[index + 1];
      this.#result.writes += 1;
      // If no result was recorded, the member was killed during the call.
      this.#stores.wrote(
        entry,
        next !== undefined && 'end' in next ? next.end : { outcome: 'unknown', reason: 'killed' },
      );
    }
  }

  /** Compares each member's contents with the model. */
  async #compare(): Promise<void> {
    for (const { address } of this.#cluster.members) this.#stores.found(await contentsAt(address));
  }
}

async function contentsAt(address: string): Promise<string[]> {
  const client = new Client({ endpoints: [address] });
  try {
    const { revision, keyValues } = await storeOf(client).kv.range();
    const { compactRevision } = await client.maintenance.hash();
    const keys = keyValues.map(({ key, value, createRevision, modRevision, version, lease }) =>
      JSON.stringify([
        key.toString('latin1'),
        value.toString('latin1'),
        createRevision,
        modRevision,
        version,
        String(lease),
      ]),
    );
    const leases = (await storeOf(client).leases.list()).map(String);
    // As in etcd, a member that has never compacted reports -1 as its compacted revision.
    return [
      `revision ${revision}`,
      `compacted ${Math.max(0, compactRevision)}`,
      ...keys.toSorted(),
      ...leases.toSorted(),
    ];
  } finally {
    await client.close();
  }
}

/** Connects to the socket file. Resolves with false if nobody listens yet. */
function connected(file: string): Promise<Socket | false> {
  return new Promise((resolve) => {
    const socket = connect(file);
    socket.once('connect', () => resolve(socket));
    socket.once('error', () => resolve(false));
  });
}

export function summaryOf(result: RunResult): Readonly<Record<string, number>> {
  return { ...result, functions: result.functions.size };
}

function isReset(error: unknown): boolean {
  return error instanceof Error && 'code' in error && (error.code === 'ECONNRESET' || error.code === 'EPIPE');
}

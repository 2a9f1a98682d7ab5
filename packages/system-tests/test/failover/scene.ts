/** The files and processes of one cell, and the orders that the test gives to the processes. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { ProcessMember, type ProcessMemberOptions, SHORT_LIVED_NODE } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import type { NetworkOrder } from './faulty-network.js';
import type { Orders } from './program.js';
import type { Cell } from './table.js';
import type { Plan } from './ways-in.js';

export const HOST_NAME = 'store.test';
export const FAULTY_NETWORK = `--import=${new URL('faulty-network.js', import.meta.url).href}`;
const PROGRAM = fileURLToPath(new URL('program.js', import.meta.url));

/** A running cluster and its program. */
export interface Stage {
  readonly members: readonly ProcessMember[];
  readonly program: ProcessMember;
  /** Resolves with the member that the program depends on, once that member has the cell's role. */
  readonly victim: () => Promise<ProcessMember>;
  readonly ready: (member: ProcessMember) => Promise<unknown>;
  /** Leaves the member no room for the program. */
  readonly fill?: (member: ProcessMember) => Promise<void>;
  /** Fails if the program still depends on the member, which would show that the failure had no effect. */
  readonly checkLeft?: (member: ProcessMember) => Promise<void>;
}

export class Scene {
  readonly cell: Cell;
  readonly isSecure: boolean;
  readonly folder = mkdtempSync(path.join(tmpdir(), 'quorate-failover-'));
  readonly processes: ProcessMember[] = [];
  readonly cleanups: (() => unknown)[] = [];

  constructor(cell: Cell, isSecure: boolean) {
    this.cell = cell;
    this.isSecure = isSecure;
  }

  file(name: string): string {
    return path.join(this.folder, name);
  }

  async issueCertificates(): Promise<void> {
    const line = `certificates node1 node2 node3 --client app --client root --host 127.0.0.1 --host ${HOST_NAME}`;
    const { code, err } = await quorate([...line.split(' '), '--dir', this.file('tls')]);
    assert.equal(code, 0, err);
  }

  tlsOf(name: string): { readonly caFile: string; readonly certFile: string; readonly keyFile: string } {
    const file = this.file(`tls/${name}`);
    return { caFile: this.file('tls/ca.crt'), certFile: `${file}.crt`, keyFile: `${file}.key` };
  }

  startProgram(name: string, plan: Plan, env: Readonly<Record<string, string>> = {}): ProcessMember {
    const command = [...SHORT_LIVED_NODE, FAULTY_NETWORK, PROGRAM, JSON.stringify(plan)];
    return this.start(name, command, { env, hasIpc: true, peerAddress: plan.open?.peer?.listen ?? '' });
  }

  start(name: string, command: readonly string[], more: Partial<ProcessMemberOptions> = {}): ProcessMember {
    const place = { address: '', peerAddress: '', dataDirectory: this.file(name), workingFolder: this.folder };
    const started = new ProcessMember({ name, command, ...place, ...more });
    this.processes.push(started);
    started.start();
    return started;
  }

  logs(): string {
    // On a busy machine, the warnings of slow turns and requests would hide all else.
    const logs = this.processes.map((one) => one.logText(500).split('\n'));
    return logs.flatMap((lines) => lines.filter((line) => !/WARN +slow/.test(line)).slice(-6)).join('\n');
  }

  async close(): Promise<void> {
    await Promise.all([...this.processes.map((one) => one.kill()), ...this.cleanups.map((cleanup) => cleanup())]);
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Runs a step in a program's process. */
export async function order<Name extends keyof Orders>(
  program: ProcessMember,
  name: Name,
): Promise<Awaited<ReturnType<Orders[Name]>>> {
  const ended = program.exited.then(() => ({ error: 'the process has ended' }));
  const { error, result } = (await Promise.race([program.ask(name), ended])) as { error?: string; result: never };
  if (error !== undefined) throw new Error(`${program.name}, ${name}: ${error}`);
  return result;
}

export async function orderNetwork(member: ProcessMember, networkOrder: NetworkOrder): Promise<void> {
  const { pid = assert.fail(`${member.name} is not running`), logPosition, dataDirectory } = member;
  writeFileSync(path.join(dataDirectory, '..', 'network.json'), JSON.stringify(networkOrder));
  process.kill(pid, 'SIGUSR2');
  await member.waitLog(/^network: /, logPosition);
}

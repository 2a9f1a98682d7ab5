/**
 * Three machines at 10.0.0.1 to 10.0.0.3, each with its own network namespace, host name, hosts file and /var/lib.
 * Their network has no route to anywhere else, and they ask no name server.
 */
import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { promisify } from 'node:util';
import { shortLived, waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';

export const WITHOUT_MACHINES: string | false =
  spawnSync('unshare', ['-rnmu', 'mount', '-t', 'tmpfs', 'none', '/mnt']).status === 0
    ? skipWithout('ip')
    : 'needs the permission to make namespaces';

/** A shell script that has been started. */
export interface Started {
  readonly pid: number;
  output: string;
  /** Undefined while the script runs. */
  exitCode?: number;
}

/** Debian's installer gives the machine's own name a loopback address. The operator has added the other machines. */
function hostsFile(own: string, names: readonly string[]): string {
  const lines = names.map((name, at) => `${name === own ? '127.0.1.1' : `10.0.0.${at + 1}`}\t${name}\n`);
  return `127.0.0.1\tlocalhost\n${lines.join('')}::1\tlocalhost ip6-localhost ip6-loopback\n`;
}

export class Machines {
  readonly #folder = mkdtempSync(path.join(tmpdir(), 'quorate-machines-'));
  readonly #env = { PATH: `${this.#folder}:${process.env['PATH']}:/usr/sbin:/sbin` };
  readonly #running = new Set<ChildProcess>();
  /** The arguments of nsenter for each machine. */
  readonly #entrances: (readonly string[])[] = [];

  static async create(t: TestContext, names: readonly string[]): Promise<Machines> {
    const machines = new Machines();
    t.after(() => machines.#stop());
    await machines.#build(names);
    return machines;
  }

  /** Starts a script in the machine's home directory. The parent directory is shared by all machines. */
  start(at: number, script: string): Started {
    return this.#spawn('nsenter', [...(this.#entrances[at] ?? []), 'bash', '--norc', '-ec', script]);
  }

  /** Resolves with the script's output, or rejects if the script fails. */
  async run(at: number, script: string): Promise<string> {
    const words = [...(this.#entrances[at] ?? []), 'bash', '--norc', '-ec', script];
    return (await promisify(execFile)('nsenter', words, { env: this.#env })).stdout;
  }

  async #build(names: readonly string[]): Promise<void> {
    for (const program of ['quorate', 'quorate-etcd'] as const) {
      const launcher = `#!/bin/sh\nexec '${shortLived(program).join("' '")}' "$@"\n`;
      writeFileSync(path.join(this.#folder, program), launcher, { mode: 0o755 });
    }
    writeFileSync(path.join(this.#folder, 'nsswitch.conf'), 'hosts: files\n');
    const hub = await this.#hold('unshare', ['-rn'], 'ip link add hub up type bridge');
    for (const [at, name] of names.entries()) {
      const home = path.join(this.#folder, name);
      mkdirSync(home);
      writeFileSync(path.join(home, 'hosts'), hostsFile(name, names));
      const setUp = `cd '${home}'; hostname ${name}
        mount --bind hosts /etc/hosts; mount --bind ../nsswitch.conf /etc/nsswitch.conf; mount -t tmpfs none /var/lib
        ip link add eth0 up type veth peer name port${at} netns ${hub}; nsenter -t ${hub} -n ip link set port${at} master hub up
        ip link set lo up; ip address add 10.0.0.${at + 1}/24 dev eth0`;
      const pid = await this.#hold('nsenter', ['-t', hub, '-U', '--preserve-credentials', 'unshare', '-nmu'], setUp);
      this.#entrances.push(['-t', pid, '-U', '--preserve-credentials', '-n', '-m', '-u', '-w']);
    }
  }

  /** Starts a process that keeps new namespaces alive, and returns its id. */
  async #hold(program: string, words: readonly string[], setUp: string): Promise<string> {
    const holder = this.#spawn(program, [...words, 'sh', '-ec', `${setUp}; echo held; exec cat`]);
    await waitUntil(() => holder.output.includes('held'), 'the namespaces exist', { evidence: () => holder.output });
    return String(holder.pid);
  }

  #spawn(program: string, words: readonly string[]): Started {
    const child = spawn(program, words, { env: this.#env, detached: true });
    const started: Started = { pid: child.pid as number, output: '' };
    this.#running.add(child);
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (started.output += text));
    child.once('exit', () => this.#running.delete(child));
    child.once('close', (code) => (started.exitCode = code ?? -1));
    return started;
  }

  async #stop(): Promise<void> {
    const ended = [...this.#running].map((child) => once(child, 'close'));
    for (const { pid } of this.#running) process.kill(-(pid as number), 'SIGKILL');
    await Promise.all(ended);
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

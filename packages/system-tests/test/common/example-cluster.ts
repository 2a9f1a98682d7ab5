/** The manual's example cluster, in a shell that runs the manual's commands. Only the ports differ. */
import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import type { MemberStatus } from '@quorate/member';
import { freePorts, STEADY_ENV, shortLived, waitUntil } from '@quorate/testkit';
import { WITHOUT_SHELL } from '@quorate/testkit/common/capabilities';
import { type CliResult, quorate } from '@quorate/testkit/servers/command-line';
import { DEPLOY } from '../deploy/tools.js';
import { mayDestroy } from '../pasted/blocks.js';

export const NAMES = ['node1', 'node2', 'node3'] as const;
export const WITH_SHELL = { skip: WITHOUT_SHELL };
/** Whether the shell gets a mount namespace, in which it can make a small disk. */
export const MAY_MOUNT = spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'none', '/mnt']).status === 0;
const BLOCK = /```sh\n([^`]+)```/g;
const END = 'the commands have ended with';

interface Status {
  readonly members: readonly Partial<MemberStatus>[];
  readonly remarks: readonly string[];
}

/** The name of the Helm chart's README as a Page. */
export const CHART_README = '../../deploy/helm/quorate/README';

/** A page, named by its path from docs/operating. */
export class Page {
  readonly #text: string;
  readonly #taken = new Set<string>();

  constructor(name: string) {
    this.#text = readFileSync(new URL(`../../../../../docs/operating/${name}.md`, import.meta.url), 'utf8');
  }

  /**
   * Returns the commands of a numbered step under a heading. Step 0 is the text before the first step. With `system`,
   * returns the step's block that begins with that word as a comment.
   */
  commands(heading: string, step = 0, system?: 'systemd'): string {
    // A comment in a block of commands is no heading.
    const section = this.#text.split(/(?<!```sh\n)^#+ /m).find((one) => one.startsWith(`${heading}\n`)) ?? '';
    const blocks = [...(section.split(/^(?=\d\. )/m)[step] ?? '').matchAll(BLOCK)].map(([, block = '']) => block);
    const found = blocks.find((block) => system === undefined || block.trimStart().startsWith(`# ${system}`));
    const commands = found ?? assert.fail(`no commands in step ${step} of ${heading}`);
    this.#taken.add(commands);
    return commands;
  }

  /** The blocks of commands that no test has asked for. */
  get untried(): readonly string[] {
    return [...this.#text.matchAll(BLOCK)].flatMap(([, block = '']) => (this.#taken.has(block) ? [] : [block]));
  }
}

export class ExampleCluster {
  readonly folder = mkdtempSync(path.join(tmpdir(), 'quorate-example-'));
  /** Whether paste() repeats a block that may destroy something. */
  pastesTwice = true;
  readonly #ports: readonly number[];
  readonly #shell: ChildProcessWithoutNullStreams;
  #output = '';

  private constructor(ports: readonly number[], program: readonly string[]) {
    this.#ports = ports;
    const bin = path.join(this.folder, 'bin');
    mkdirSync(bin);
    writeFileSync(path.join(bin, 'quorate'), `#!/bin/sh\nexec '${program.join("' '")}' "$@"\n`, { mode: 0o755 });
    // The images have neither of these programs.
    for (const name of ['etcdctl', 'curl']) {
      writeFileSync(path.join(bin, name), '#!/bin/sh\nexit 127\n', { mode: 0o755 });
    }
    const env = { ...STEADY_ENV, QUORATE_ENDPOINTS: this.#endpoint(0), PATH: `${bin}:${process.env['PATH']}` };
    // The shell leads a process group, so that one signal ends the members too.
    const [shell, ...words] = [...(MAY_MOUNT ? ['unshare', '-rm'] : []), 'bash', '-o', 'pipefail'];
    this.#shell = spawn(shell, words, { cwd: this.folder, env, detached: true });
    this.#shell.stdout.on('data', (text) => (this.#output += text));
  }

  /** Opens the shell in an empty directory. */
  static async empty(t: TestContext, program: readonly string[] = shortLived('quorate')): Promise<ExampleCluster> {
    const cluster = new ExampleCluster(await freePorts(8), program);
    t.after(() => cluster.#stop());
    await cluster.run(readFileSync(path.join(DEPLOY, 'example-cluster.sh'), 'utf8'));
    return cluster;
  }

  /** Writes the settings and the certificates for TLS and users. start() starts the members. */
  static async create(t: TestContext, program?: readonly string[]): Promise<ExampleCluster> {
    const cluster = await ExampleCluster.empty(t, program);
    const security = new Page('security');
    await cluster.paste(new Page('deploying').commands('The example cluster', 1));
    for (const step of [1, 2]) await cluster.run(security.commands('Start a secure cluster', step));
    return cluster;
  }

  async start(): Promise<void> {
    await this.paste(new Page('security').commands('Start a secure cluster', 3));
    await this.untilWhole();
    assert.match(await this.run('quorate auth status'), /is enabled/);
  }

  /** Runs commands, and returns their output. Fails at the first command that fails, unless `mayFail` is set. */
  async run(commands: string, { mayFail = false } = {}): Promise<string> {
    const local = commands
      .replace('$((8887 + n))', `$(echo ${this.#ports.slice(0, 4).join()} | cut -d, -f$n)`)
      .replace('$((21000 + n))', `$(echo ${this.#ports.slice(4).join()} | cut -d, -f$n)`)
      .replace(/\b88(?:88|89|90|91)\b/g, (port) => String(this.#ports[Number(port) - 8888]))
      .replace(/\b2100([1234])\b/g, (_, n: string) => String(this.#ports[3 + Number(n)]));
    this.#output = '';
    // The trap overlooks a failure on the left of `&&`, so the status of the last line counts too.
    const report = `echo "${END} $(($? | failed))."`;
    this.#shell.stdin.write(`failed=0; trap 'failed=$?' ERR\n{\n${local}\n} 2>&1 </dev/null\n${report}\n`);
    const ended = new RegExp(`^([^]*)${END} (\\d+)\\.`);
    const [, output = '', code] = await this.until(commands, () => ended.exec(this.#output) ?? undefined);
    assert.ok(mayFail || code === '0', `${commands} ended with ${code}\n${this.#evidence()}`);
    return output;
  }

  /**
   * Runs a block of the manual, and returns its output. A block that may destroy something is pasted a second time,
   * which may fail, but must leave each running member in a pid file. The caller checks the data.
   */
  async paste(commands: string, options?: { mayFail: boolean }): Promise<string> {
    const output = await this.run(commands, options);
    if (!this.pastesTwice || !mayDestroy(commands)) return output;

    await this.run(commands, { mayFail: true });
    const unnamed = await this.run('for pid in $(jobs -pr); do grep -qsx $pid *.pid || echo $pid; done');
    assert.equal(unnamed, '', `a running member is in no pid file after the second paste of ${commands}`);
    return output;
  }

  /** Runs a command in this process, which is cheaper, at the member with the given index. */
  ask(at: number, ...words: readonly string[]): Promise<CliResult> {
    const dir = path.join(this.folder, 'certificates');
    return quorate([...words, '-e', this.#endpoint(at)], existsSync(dir) ? { QUORATE_TLS_DIR: dir } : {});
  }

  until<Result>(what: string, isMet: () => Promise<Result | false | undefined> | Result | false | undefined) {
    return waitUntil<Result>(isMet, what, { evidence: () => this.#evidence(), timeoutMs: 120_000 });
  }

  /** Waits until three voters report no problem, and have uploaded all writes if they have a backup. */
  async untilWhole(): Promise<void> {
    await this.until('three voters report no problem', async () => {
      const { out } = await this.ask(2, 'status', '--json');
      const { members, remarks } = JSON.parse(out) as Status;
      const isSound = ({ role, backup }: Status['members'][number]): boolean =>
        role === 'follower' || (role === 'leader' && (!backup || (backup.state === 'ok' && backup.pendingMs === 0)));
      this.#output = remarks.join('\n');
      return members.filter(isSound).length === 3 && remarks.length === 0;
    });
  }

  /** Kills members, and deletes their data directories. */
  async lose(...names: readonly string[]): Promise<void> {
    for (const name of names) {
      await this.run(`kill -9 $(cat ${name}.pid); wait $(cat ${name}.pid); rm -r ${name}`, { mayFail: true });
    }
  }

  /** The client addresses of the three members. */
  get endpoints(): readonly string[] {
    return NAMES.map((_, at) => this.#endpoint(at));
  }

  logOf(name: string): string {
    const file = path.join(this.folder, `${name}.log`);
    return existsSync(file) ? readFileSync(file, 'utf8') : '';
  }

  #endpoint(at: number): string {
    return `localhost:${this.#ports[at]}`;
  }

  #evidence(): string {
    return [
      this.#output,
      ...NAMES.map((name) =>
        this.logOf(name)
          .replace(/^.*"slow-turn".*\n/gm, '')
          .slice(-1_500),
      ),
    ].join('\n');
  }

  async #stop(): Promise<void> {
    process.kill(-(this.#shell.pid as number), 'SIGKILL');
    await once(this.#shell, 'close');
    rmSync(this.folder, { recursive: true, force: true });
  }
}

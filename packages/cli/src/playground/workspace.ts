/**
 * The playground's temporary directory and its child processes, which must not outlive it.
 *
 * A killed playground cannot clean up, and a paused member cannot notice that its parent is gone. So a small guard
 * process reads the ids of the living children from a pipe. The kernel closes that pipe however the playground ends,
 * and the guard then cleans up.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';

/** The guard's program. Each line of its input lists all living children, so only the last line counts. */
const GUARD_SCRIPT = `
let pids = '';
require('node:readline').createInterface({ input: process.stdin }).on('line', (line) => { pids = line; }).on('close', () => {
  for (const pid of pids.split(' ').filter(Boolean)) try { process.kill(Number(pid), 'SIGKILL'); } catch {}
  require('node:fs').rmSync(process.argv[1], { recursive: true, force: true, maxRetries: 10 });
});`;

/** Variables that configure a member. The playground's members must not inherit them from the user's shell. */
const SETTING_VARIABLE = /^(?:QUORATE|SERVER|SERVICE|ROUTER)_/;

export interface Child {
  readonly process: ChildProcess;
  /** Resolves when the process has ended and its output is read. */
  readonly ended: Promise<void>;
}

export class Workspace {
  readonly dir: string = mkdtempSync(path.join(tmpdir(), 'quorate-playground-'));
  readonly #program: string;
  readonly #guard: Child;
  readonly #children = new Set<Child>();
  #isClosed = false;

  /** `program` is the path of the program `quorate`. */
  constructor(program: string) {
    this.#program = program;
    const args = ['--input-type=commonjs', '--eval', GUARD_SCRIPT, this.dir];
    this.#guard = childOf(spawn(process.execPath, args, { ...DETACHED, stdio: ['pipe', 'ignore', 'ignore'] }));
    // Ignore write errors: the playground keeps working if its cleanup process was killed.
    this.#guard.process.stdin?.on('error', () => {});
  }

  /** Starts `quorate serve` with only these settings. */
  serve(settings: Readonly<Record<string, string>>): Child {
    if (this.#isClosed) throw new Error('the playground is stopping');

    const inherited = Object.entries(process.env).filter(([name]) => !SETTING_VARIABLE.test(name));
    const env = { ...Object.fromEntries(inherited), ...settings };
    const options = { ...DETACHED, cwd: this.dir, env };
    const child = childOf(
      spawn(process.execPath, [this.#program, 'serve'], { ...options, stdio: ['ignore', 'ignore', 'pipe'] }),
    );

    this.#children.add(child);
    this.#informGuard();
    void child.ended.then(() => {
      this.#children.delete(child);
      this.#informGuard();
    });
    return child;
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    for (const child of this.#children) child.process.kill('SIGKILL');
    await Promise.all([...this.#children].map(({ ended }) => ended));
    this.#guard.process.stdin?.end();
    await this.#guard.ended;
    rmSync(this.dir, { recursive: true, force: true });
  }

  #informGuard(): void {
    this.#guard.process.stdin?.write(`${[...this.#children].map((child) => child.process.pid ?? '').join(' ')}\n`);
  }
}

/** Children get process groups of their own, so that a terminal's Ctrl-C reaches only the playground. */
const DETACHED = { detached: true, windowsHide: true } as const;

function childOf(process: ChildProcess): Child {
  // A failed spawn emits `error` and then `close`.
  process.on('error', () => {});
  return { process, ended: new Promise((resolve) => process.once('close', () => resolve())) };
}

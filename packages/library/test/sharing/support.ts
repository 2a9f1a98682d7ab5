/** Directories, stores and processes for the tests of shared stores. Everything ends with the test that made it. */
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { waitUntil } from '@quorate/testkit';
import { open } from '../../src/sharing/open.js';
import type { SharedOptions, SharedStore } from '../../src/sharing/types.js';

const BUNDLE = new URL('../../../../server/dist/programs/index.js', import.meta.url).href;

/** Returns a module that opens `dir` as `store`, and then runs `body`. */
export function programOf(dir: string, body: string): string {
  return `import { open } from ${JSON.stringify(BUNDLE)};
    const store = await open({ dir: ${JSON.stringify(dir)}, shared: true });
    ${body}`;
}

export interface Program {
  readonly child: ChildProcess;
  readonly lines: () => readonly string[];
  readonly exited: Promise<unknown[]>;
}

export class Scene {
  readonly root: string = mkdtempSync(path.join(tmpdir(), 'quorate-sharing-'));
  readonly dir: string = path.join(this.root, 'data');
  /** Messages of the warnings about this scene's directory. */
  readonly warnings: string[] = [];
  readonly #stores: SharedStore[] = [];
  readonly #programs: Program[] = [];

  constructor(t: TestContext) {
    const warned = ({ message }: Error): void => void (message.includes(this.root) && this.warnings.push(message));
    process.on('warning', warned);
    t.after(async () => {
      for (const { child } of this.#programs) child.kill('SIGKILL');
      await Promise.all([...this.#programs.map(({ exited }) => exited), ...this.#stores.map((one) => one.close())]);
      process.off('warning', warned);
      rmSync(this.root, { recursive: true, force: true });
    });
  }

  async open(options: Partial<SharedOptions> = {}): Promise<SharedStore> {
    const store = await open({ dir: this.dir, shared: true, ...options });
    this.#stores.push(store);
    return store;
  }

  /** Runs `body` in a new process that has opened the directory. Resolves when the process has printed a line. */
  async run(body: string): Promise<Program> {
    const words = ['--no-opt', '--input-type=module', '-e', programOf(this.dir, body)];
    const child = spawn(process.execPath, words, { stdio: ['ignore', 'pipe', 'inherit'] });
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
    const program = { child, lines: () => output.split('\n').slice(0, -1), exited: once(child, 'close') };
    this.#programs.push(program);
    await waitUntil(() => program.lines().length > 0, 'the first line of a program');
    return program;
  }
}

export async function textAt(store: Pick<SharedStore, 'kv'>, key: string): Promise<string | undefined> {
  return (await store.kv.get(key))?.value.toString();
}

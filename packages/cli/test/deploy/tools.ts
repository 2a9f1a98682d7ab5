/**
 * Finds the tools that check the files in deploy/. A test is skipped if its tool is missing. In CI, a missing tool fails the test if the
 * tool's installer is available.
 */
import { execFile } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

export const ROOT: string = fileURLToPath(new URL('../../../../..', import.meta.url));
export const DEPLOY: string = path.join(ROOT, 'deploy');
export const CHART: string = path.join(DEPLOY, 'helm', 'quorate');

/** Folders to search: PATH, the sbin folders that PATH may lack, and the install folders of tools/install-test-tools.sh. */
const FOLDERS: readonly string[] = [
  ...(process.env['PATH'] ?? '').split(path.delimiter),
  '/usr/sbin',
  '/sbin',
  path.join(ROOT, 'node_modules', '.tools', 'conda', 'bin'),
  path.join(ROOT, 'node_modules', '.tools', 'python', 'bin'),
];

/** The installer of each tool. In CI, tools/install-test-tools.sh uses these programs to install the tools. */
const INSTALLERS: Readonly<Record<string, string>> = {
  'docker-compose': 'micromamba',
  hadolint: 'python3',
  helm: 'micromamba',
};

const run = promisify(execFile);

export class Tool {
  readonly file: string;

  constructor(file: string) {
    this.file = file;
  }

  /** Runs a program and returns its output. Rejects with all of the output if the exit code is not 0. */
  async run(...words: readonly string[]): Promise<string> {
    try {
      const { stdout } = await run(this.file, words, { maxBuffer: 64 * 1024 * 1024 });
      return stdout;
    } catch (error) {
      const { stdout, stderr } = error as { readonly stdout?: string; readonly stderr?: string };
      throw new Error(`${path.basename(this.file)} ${words.join(' ')}\n${stdout ?? ''}${stderr ?? ''}`, {
        cause: error,
      });
    }
  }
}

/** Finds a program. If it is missing, skips the test and returns undefined. */
export function toolFor(test: TestContext, name: string): Tool | undefined {
  const file = findTool(name);
  if (file !== undefined) return new Tool(file);
  const installer = INSTALLERS[name];
  if (process.env['CI'] === 'true' && installer !== undefined && findTool(installer) !== undefined) {
    throw new Error(`${name} is missing, and tools/install-test-tools.sh could have installed it with ${installer}`);
  }
  test.skip(`${name} is not installed`);
  return undefined;
}

export function findTool(name: string): string | undefined {
  return FOLDERS.map((folder) => path.join(folder, name)).find((file) => {
    try {
      accessSync(file, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

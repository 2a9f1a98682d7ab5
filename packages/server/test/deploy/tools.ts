/** The programs that check the files in deploy/. A test without its program is skipped; where CI could have installed it, it fails. */
import { execFile } from 'node:child_process';
import { accessSync, constants } from 'node:fs';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

export const ROOT: string = fileURLToPath(new URL('../../../../..', import.meta.url));
export const DEPLOY: string = path.join(ROOT, 'deploy');

/** The PATH, the folders of root's programs, which a PATH may lack, and those that tools/install-test-tools.sh fills. */
const FOLDERS: readonly string[] = [
  ...(process.env['PATH'] ?? '').split(path.delimiter),
  '/usr/sbin',
  '/sbin',
  path.join(ROOT, 'node_modules', '.tools', 'conda', 'bin'),
  path.join(ROOT, 'node_modules', '.tools', 'python', 'bin'),
];

/** The programs with which tools/install-test-tools.sh installs them, where CI is set. */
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

/** Returns the path of a program. Undefined: it is missing, and the test is skipped. */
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

function findTool(name: string): string | undefined {
  return FOLDERS.map((folder) => path.join(folder, name)).find((file) => {
    try {
      accessSync(file, constants.X_OK);
      return true;
    } catch {
      return false;
    }
  });
}

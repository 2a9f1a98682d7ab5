/** Installs Python's packages for a test, without changing the machine's own. */
import { execFile } from 'node:child_process';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

export const ROOT: string = fileURLToPath(new URL('../../../../../', import.meta.url));
export const SOURCES: string = path.join(ROOT, 'packages/system-tests/test/other-languages');

/** Runs Python, and returns its output. A failure's message includes that output, where some tools report errors. */
export async function python(env: NodeJS.ProcessEnv, ...words: readonly string[]): Promise<string> {
  try {
    return (await promisify(execFile)('python3', words, { env })).stdout;
  } catch (error) {
    throw new Error(`${String(error)}${(error as { stdout?: string }).stdout ?? ''}`, { cause: error });
  }
}

/** Returns the environment in which Python finds the packages, and any module in the folder. */
export async function install(folder: string, packages: readonly string[]): Promise<NodeJS.ProcessEnv> {
  const options = ['-q', '--no-compile', '--no-cache-dir', '--disable-pip-version-check'];
  await python(process.env, '-m', 'pip', 'install', ...options, '--target', folder, ...packages);

  const PATH = [path.join(folder, 'bin'), process.env['PATH']].join(path.delimiter);
  return { ...process.env, PATH, PYTHONPATH: folder, PYTHONUNBUFFERED: '1', PYTHONUTF8: '1', no_proxy: '127.0.0.1' };
}

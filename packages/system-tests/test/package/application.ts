/**
 * Installs the applications in applications/ as their users would: with npm, from the package's archive, outside this
 * repository.
 *
 * A lockfile pins each application's other packages. After a change of its package.json, run this command in its
 * directory:
 *
 *     npm install --package-lock-only --omit-lockfile-registry-resolved
 */
import { execFile } from 'node:child_process';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { TestContext } from 'node:test';
import { fileURLToPath } from 'node:url';
import { installerEnvironment } from '@quorate/testkit';

const ROOT = fileURLToPath(new URL('../../../../..', import.meta.url));
const APPLICATIONS = path.join(ROOT, 'packages', 'system-tests', 'test', 'package', 'applications');
const RUN_MS_MAX = 1_200_000;
/** The time after which an install without a build counts as stalled. */
const INSTALL_MS_MAX = 300_000;

export interface Application {
  /** The application's directory, which is removed when the test ends. */
  readonly folder: string;
  /**
   * Runs Node.js in that directory, and resolves with its standard output. Rejects with all output if the program
   * fails.
   */
  node(args: readonly string[], env?: NodeJS.ProcessEnv): Promise<string>;
}

class RunTimeout extends Error {}

/** Runs a program, and resolves with its standard output. */
export function run(
  program: string,
  args: readonly string[],
  cwd: string,
  more?: NodeJS.ProcessEnv,
  timeoutMs: number = RUN_MS_MAX,
): Promise<string> {
  // With NODE_TEST_CONTEXT, an application's own tests would report to this process's test runner.
  const env = { ...installerEnvironment(), NODE_TEST_CONTEXT: undefined, NO_COLOR: '1', ...more };
  const shell = process.platform === 'win32' && program === 'npm';
  return new Promise((resolve, reject) => {
    execFile(
      program,
      shell ? args.map((arg) => `"${arg}"`) : args,
      { cwd, env, shell, timeout: timeoutMs, killSignal: 'SIGKILL' },
      (error, stdout) => {
        if (error === null) resolve(stdout);
        else if (error.killed) reject(new RunTimeout(`Killed after ${timeoutMs} ms. ${error.message}\n${stdout}`));
        else reject(new Error(`${error.message}\n${stdout}`));
      },
    );
  });
}

/**
 * Runs an `npm install` that executes none of Quorate's code, and repeats it once if it stalls. The error of a second
 * stall lists npm's requests.
 */
export async function runInstall(
  program: string,
  args: readonly string[],
  cwd: string,
  more?: NodeJS.ProcessEnv,
): Promise<string> {
  try {
    return await run(program, args, cwd, more, INSTALL_MS_MAX);
  } catch (error) {
    if (!(error instanceof RunTimeout)) throw error;
    return await run(program, args, cwd, { ...more, npm_config_loglevel: 'http' });
  }
}

let archive: Promise<string> | undefined;

/** Packs the present build, and returns the archive's path. */
async function pack(): Promise<string> {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-archive-'));
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }));
  await run(process.execPath, [path.join('tools', 'dist', 'assemble.js'), folder], ROOT);
  return (await run(process.execPath, [path.join('tools', 'dist', 'pack.js'), folder], ROOT)).trim();
}

/**
 * Returns the path of an archive of the present build. Its directory, archives/, is beside the package's dist/.
 *
 * The test runner packs once for all its processes, and names the archive in PACKED_ARCHIVE. So a test must copy these
 * directories before it changes them.
 */
export function packedArchive(): Promise<string> {
  const shared = process.env['PACKED_ARCHIVE'];
  return shared ? Promise.resolve(shared) : (archive ??= pack());
}

let registry: Promise<string> | undefined;

/**
 * Adds the address of each package's archive to a lockfile. Without it, npm would first download and parse the list of
 * all versions of each package. The committed lockfiles have no addresses, because each machine may have its own
 * registry.
 */
async function addAddresses(lockfile: string): Promise<void> {
  if (!existsSync(lockfile)) return;
  const base = (await (registry ??= run('npm', ['config', 'get', 'registry'], tmpdir()))).trim().replace(/\/$/, '');
  const lock = JSON.parse(readFileSync(lockfile, 'utf8')) as {
    packages: Record<string, { name?: string; version?: string; resolved?: string }>;
  };
  for (const [place, entry] of Object.entries(lock.packages)) {
    const name = entry.name ?? place.replace(/^.*node_modules\//, '');
    if (place !== '') entry.resolved = `${base}/${name}/-/${path.posix.basename(name)}-${entry.version}.tgz`;
  }
  writeFileSync(lockfile, JSON.stringify(lock));
}

/**
 * Installs an application. If npm cannot get its dependencies, skips the test and returns undefined, or throws in CI.
 */
export async function installApplication(t: TestContext, name: string): Promise<Application | undefined> {
  const file = await packedArchive();
  const folder = mkdtempSync(path.join(tmpdir(), `quorate-${name}-`));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  cpSync(path.join(APPLICATIONS, name), folder, { recursive: true });
  await addAddresses(path.join(folder, 'package-lock.json'));
  const options = ['--prefer-offline', '--ignore-scripts', '--no-audit', '--no-fund'];
  try {
    await runInstall('npm', ['install', ...options, file], folder);
  } catch (error) {
    if (process.env['CI'] === 'true') throw error;
    t.skip(`npm could not install the application ${name}\n${String(error)}`);
    return undefined;
  }
  return { folder, node: (args, env) => run(process.execPath, args, folder, env) };
}

/** Returns a new project without dependencies or a lockfile, which is removed when the test ends. */
export function emptyProject(t: TestContext): string {
  const folder = mkdtempSync(path.join(tmpdir(), 'quorate-project-'));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(path.join(folder, 'package.json'), '{ "private": true }\n');
  return folder;
}

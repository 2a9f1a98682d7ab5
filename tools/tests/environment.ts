/** The environments of the test processes. */
import { execFile } from 'node:child_process';
import { existsSync, mkdirSync, symlinkSync } from 'node:fs';
import path from 'node:path';
import { promisify } from 'node:util';
import { ROOT } from '../files.js';
import { usesArchive, usesBundle } from './needs.js';

const IS_NIGHTLY = process.env['NIGHTLY'] === 'true';
export const IS_WINDOWS = process.platform === 'win32';
export const IS_CI = process.env['CI'] === 'true';
export const USUAL_SEED = '1000000';
/**
 * The seed of all random tests. It is fixed, so that a change fails only for its own faults. The nightly run draws a
 * new one.
 */
export const SEED = process.env['TEST_SEED'] || (IS_NIGHTLY ? String(Date.now() % 1_000_000_000) : USUAL_SEED);
/** The variables from which the worker, the simulator's tests and the fuzzers take their seeds. */
const SEED_VARIABLES = ['TEST_SEED', 'TEST_FRESH_SEED', 'TEST_CALLS_SEED', 'FUZZ_SEED'];
/** The only programs besides Node.js that a quick test may start. Linux and macOS come with them. */
const BASIC_PROGRAMS = ['sh', 'bash', 'cat', 'mkfifo'];
/** The option that makes a Node.js load stub-resolver.cts. */
const WITH_STUB_RESOLVER = `--require ${JSON.stringify(path.join(import.meta.dirname, 'stub-resolver.cjs'))}`;

export interface Environments {
  readonly quick: NodeJS.ProcessEnv;
  readonly slow: NodeJS.ProcessEnv;
}

/** Returns a PATH with only the basic programs, so that a test which needs more fails on its author's machine too. */
function basicPath(scratch: string): string | undefined {
  const { PATH = '' } = process.env;
  if (IS_WINDOWS) return PATH;
  const folder = path.join(scratch, 'bin');
  mkdirSync(folder);
  symlinkSync(process.execPath, path.join(folder, 'node'));
  for (const name of BASIC_PROGRAMS) {
    const found = PATH.split(path.delimiter).find((one) => existsSync(path.join(one, name)));
    if (found !== undefined) symlinkSync(path.resolve(found, name), path.join(folder, name));
  }
  return folder;
}

/** Packs the present build into `folder`, and returns the archive's path. */
async function pack(folder: string): Promise<string> {
  const run = (tool: string): Promise<{ readonly stdout: string }> =>
    promisify(execFile)(process.execPath, [path.join(ROOT, 'tools', 'dist', tool), folder]);
  mkdirSync(folder);
  await run('assemble.js');
  return (await run('pack.js')).stdout.trim();
}

/** Prepares what the environments of these test files refer to, in the directory `scratch`. */
export async function prepareEnvironments(scratch: string, files: readonly string[]): Promise<Environments> {
  // Each process would spend 50 ms parsing NODE_EXTRA_CA_CERTS. Only npm needs the certificates: see
  // installerEnvironment().
  const { NODE_EXTRA_CA_CERTS: certificates, NODE_TEST_CONTEXT: _context, ...inherited } = process.env;
  // Express and our own web page behave differently in production. A test that needs the variable sets it.
  delete inherited['NODE_ENV'];

  // The nightly run tests the programs as they are shipped. So does Windows, because the bundler cannot be loaded under
  // Wine.
  const isPrecompiled = files.some(usesBundle) && !IS_NIGHTLY && !IS_WINDOWS;
  const [archive] = await Promise.all([
    // A single file packs for itself, and only if the selected tests need the archive.
    files.filter(usesArchive).length > 1 ? pack(path.join(scratch, 'package')) : undefined,
    isPrecompiled ? (await import('../precompile.js')).precompile(scratch) : undefined,
  ]);

  const { NODE_OPTIONS: nodeOptions = '' } = inherited;
  const slow = {
    ...Object.fromEntries(SEED_VARIABLES.map((name) => [name, SEED])),
    ...(!IS_NIGHTLY && { FEWER_ROUNDS: 'true' }),
    ...(isPrecompiled && { PRECOMPILED_PROGRAMS: scratch }),
    ...(archive !== undefined && { PACKED_ARCHIVE: archive }),
    ...(certificates !== undefined && { INSTALLER_CA_CERTS: certificates }),
    // By default, npm waits five minutes before it repeats a request that the registry does not answer.
    npm_config_fetch_timeout: '90000',
    ...inherited,
    TEST_SEED: SEED,
    NODE_OPTIONS: `${nodeOptions} ${WITH_STUB_RESOLVER}`.trim(),
    INSTALLER_NODE_OPTIONS: nodeOptions,
  };
  return { quick: { ...slow, PATH: basicPath(scratch), QUICK_TEST: 'true' }, slow };
}

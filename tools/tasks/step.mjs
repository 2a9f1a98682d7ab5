/** Runs one step of the build: only if it is needed, never beside another process's step, and with a line of output. */
import { spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';

/** The directory with the records of finished steps. */
export const STATE = '.build';
/** Folders without sources that the build compiles. */
const SKIPPED =
  /\/(?:\.[^/]*|dist|node_modules)$|^(?:bench\/results|tools\/site)$|\/test\/(?:typed|package\/applications)$/;

/**
 * @param {string} label
 * @param {() => boolean} isNeeded
 * @param {() => void | Promise<void>} work
 */
export async function step(label, isNeeded, work) {
  if (!isNeeded()) return;
  const unlock = await lock();
  try {
    // The process that held the lock may have done this step, as when `make run1` and `make run2` start together.
    if (isNeeded()) await timed(label, work);
  } finally {
    unlock();
  }
}

/**
 * @param {string} label
 * @param {() => void | Promise<void>} work
 */
export async function timed(label, work) {
  const startMs = performance.now();
  process.stderr.write(`${label} ... `);
  await work();
  process.stderr.write(`${((performance.now() - startMs) / 1000).toFixed(1)} s\n`);
}

/** Each process announces itself with a file, and yields if it sees another. A killed process so leaves no lock. */
async function lock() {
  const own = `${STATE}/lock-${process.pid}`;
  const unlock = () => rmSync(own, { force: true });
  process.once('exit', unlock);
  mkdirSync(STATE, { recursive: true });

  for (let tries = 0; ; tries += 1) {
    writeFileSync(own, '');
    const ids = readdirSync(STATE).flatMap((name) => /(?<=^lock-)\d+$/.exec(name) ?? []);
    const other = ids.map(Number).find((id) => id !== process.pid && isRunning(id));
    if (other === undefined) return () => void (unlock(), process.off('exit', unlock));

    unlock();
    if (tries === 10) console.error(`waiting for process ${other}; if that is no build, delete ${STATE}/lock-${other}`);
    await sleep(50 + 100 * Math.random());
  }
}

/** @param {number} id */
function isRunning(id) {
  try {
    return process.kill(id, 0);
  } catch {
    rmSync(`${STATE}/lock-${id}`, { force: true });
    return false;
  }
}

/**
 * Runs a program of Node.js. If it fails, prints its output and ends this process.
 * @param {string[]} args
 */
export function node(...args) {
  const { error, status, stdout, stderr } = spawnSync(process.execPath, args, { maxBuffer: 2 ** 28 });
  if (error !== undefined) throw error;
  if (status === 0) return String(stdout);
  process.stderr.write(`failed\n${String(stdout)}${String(stderr)}`);
  return process.exit(status ?? 1);
}

/**
 * @param {string} folder
 * @returns {string[]}
 */
export function filesIn(folder) {
  if (!existsSync(folder)) return [];
  return readdirSync(folder, { withFileTypes: true }).flatMap((entry) => {
    const file = `${folder}/${entry.name}`;
    if (SKIPPED.test(file)) return [];
    return entry.isDirectory() ? filesIn(file) : [file];
  });
}

/**
 * Any change of a file's time counts, so a save during a step and a checkout of an older commit are noticed too.
 * @param {string} file
 */
export function versionOf(file) {
  const stats = statSync(file, { throwIfNoEntry: false });
  return `${Math.floor(stats?.mtimeMs ?? 0)} ${stats?.size}`;
}

/** @param {string[]} texts */
export function hashOf(texts) {
  return createHash('sha256').update(texts.join('\n')).digest('hex');
}

/** @param {string} file */
export function textOf(file) {
  return existsSync(file) ? readFileSync(file, 'utf8') : '';
}

/**
 * A file that is missing, or that a full disk has cut short, counts as empty.
 * @param {string} file
 */
export function jsonOf(file) {
  try {
    return JSON.parse(textOf(file));
  } catch {
    return {};
  }
}

/**
 * The record of a step whose output depends on `inputs`, on the build's own settings, and on the locked dependencies.
 * @param {string} name
 * @param {string[]} inputs
 * @param {() => string[]} outputs The files that the step writes.
 */
export function stampOf(name, inputs, outputs) {
  const file = `${STATE}/${name}.stamp`;
  const versions = [...inputs, 'tsconfig.base.json', ...filesIn('tools/tasks')].map((one) => one + versionOf(one));
  const hash = hashOf([textOf('package-lock.json'), ...versions]);
  return {
    hash,
    isStale: () => textOf(file) !== hash || !outputs().every(existsSync),
    remove: () => rmSync(file, { force: true }),
    write: () => writeFileSync(file, hash),
  };
}

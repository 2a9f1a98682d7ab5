/**
 * Installs, generates and compiles, each only if its inputs have changed. This file is JavaScript, because it installs
 * the compiler.
 */
import { spawnSync } from 'node:child_process';
import { existsSync, readdirSync, readFileSync, statSync, utimesSync } from 'node:fs';

/** npm lists the installed packages in this file, once an install is complete. */
const INSTALLED = 'node_modules/.package-lock.json';
export const TSC = 'node_modules/typescript/bin/tsc';
const PROTO = 'packages/proto';
const GENERATED = ['common/tables', 'messages/messages', 'messages/services'].map(
  (name) => `${PROTO}/src/${name}.generated.ts`,
);

/** @param {import('node:child_process').SpawnSyncReturns<unknown>} result */
function exitIfFailed({ error, status }) {
  if (error !== undefined) throw error;
  if (status !== 0) process.exit(status ?? 1);
}

/** @param {string[]} args */
export function node(...args) {
  exitIfFailed(spawnSync(process.execPath, args, { stdio: 'inherit' }));
}

/** @param {string} file */
function modifiedMs(file) {
  try {
    return statSync(file).mtimeMs;
  } catch {
    return -1;
  }
}

/**
 * @param {string[]} outputs
 * @param {string[]} inputs
 */
function isUpToDate(outputs, inputs) {
  return Math.min(...outputs.map(modifiedMs)) >= Math.max(...inputs.map(modifiedMs));
}

/** @param {string} folder */
function pathsIn(folder) {
  return readdirSync(folder).map((name) => `${folder}/${name}`);
}

function requireNodeVersion() {
  const [major = 0, minor = 0] = process.versions.node.split('.').map(Number);
  if (major > 22 || (major === 22 && minor >= 2) || (major === 20 && minor >= 19)) return;
  console.error(`Quorate requires Node.js 20.x (20.19 or later), or 22.2 or later; this is ${process.version}`);
  process.exit(1);
}

/**
 * @param {string} lockfile
 * @returns {Record<string, { version?: string, optional?: boolean }>}
 */
function packagesIn(lockfile) {
  return existsSync(lockfile) ? JSON.parse(readFileSync(lockfile, 'utf8')).packages : {};
}

/**
 * Whether each package of the lockfile is installed in its version. Optional packages may be for other systems.
 * @param {string} folder
 */
function isInstalled(folder) {
  const installed = packagesIn(`${folder}/${INSTALLED}`);
  return Object.entries(packagesIn(`${folder}/package-lock.json`)).every(([name, { version, optional }]) =>
    name in installed ? installed[name]?.version === version : name === '' || optional,
  );
}

export function install(folder = '.') {
  requireNodeVersion();
  if (isInstalled(folder)) return;
  // At a higher log level, npm warns that a library of the tests asks for Node.js 22, although it works on 20.
  const command = 'npm ci --include=dev --no-fund --no-audit --ignore-scripts --loglevel=error';
  console.error(`installing the dependencies: ${command}`);
  // npm is a batch file on Windows, which only a shell can start.
  exitIfFailed(spawnSync(command, { cwd: folder, shell: true, stdio: 'inherit' }));
}

export function generate() {
  if (isUpToDate(GENERATED, [INSTALLED, ...pathsIn(`${PROTO}/api`), ...pathsIn(`${PROTO}/generator`)])) return;
  node(TSC, '-b', `${PROTO}/generator`);
  node(`${PROTO}/dist/generator/main.js`);
}

/**
 * Renews the time of each source that was saved while the compiler ran. The compiler may have read the earlier text,
 * yet would take its output for newer than the source from then on.
 * @param {string} folder
 * @param {number} startMs
 */
function touchSavedSince(folder, startMs) {
  for (const entry of readdirSync(folder, { withFileTypes: true })) {
    const file = `${folder}/${entry.name}`;
    if (entry.isDirectory()) {
      if (entry.name !== 'dist' && entry.name !== 'node_modules') touchSavedSince(file, startMs);
    } else if (/\.tsx?$/.test(file)) {
      const savedMs = modifiedMs(file);
      // A file that is dated in the future needs no renewal, and may not be ours to change.
      if (savedMs > startMs && savedMs <= Date.now()) utimesSync(file, new Date(), new Date());
    }
  }
}

/** @param {string} project A tsconfig file, or the folder of a tsconfig.json. */
export function compile(project) {
  generate();

  const startMs = Date.now();
  const result = spawnSync(process.execPath, [TSC, '-b', project], { stdio: 'inherit' });
  for (const folder of ['packages', 'tools', 'bench'].filter(existsSync)) touchSavedSince(folder, startMs);
  exitIfFailed(result);
}

export function bundle() {
  node('tools/dist/bundle.js');
}

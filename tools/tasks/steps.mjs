/** Installs, generates and compiles, each only if its inputs have changed. This file is JavaScript, because it installs the compiler. */
import { spawnSync } from 'node:child_process';
import { readdirSync, statSync, writeFileSync } from 'node:fs';

const INSTALLED = 'node_modules/.quorate-installed';
const TSC = 'node_modules/typescript/bin/tsc';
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
  console.error(`Quorate needs Node.js 20.19 or a later 20, or 22.2 or anything newer; this is ${process.version}`);
  process.exit(1);
}

export function install() {
  const manifests = ['.', ...pathsIn('packages')].map((folder) => `${folder}/package.json`);
  if (isUpToDate([INSTALLED], ['package-lock.json', ...manifests])) return;
  requireNodeVersion();
  // At a higher log level, npm warns that a library of the tests asks for Node.js 22, although it works on 20.
  const command = 'npm ci --include=dev --no-fund --no-audit --ignore-scripts --loglevel=error';
  console.log(command);
  // npm is a batch file on Windows, which only a shell can start.
  exitIfFailed(spawnSync(command, { shell: true, stdio: 'inherit' }));
  writeFileSync(INSTALLED, '');
}

export function generate() {
  if (isUpToDate(GENERATED, [INSTALLED, ...pathsIn(`${PROTO}/api`), ...pathsIn(`${PROTO}/generator`)])) return;
  node(TSC, '-b', `${PROTO}/generator`);
  node(`${PROTO}/dist/generator/main.js`);
}

/** @param {string} project The folder of a tsconfig.json. */
export function compile(project) {
  generate();
  node(TSC, '-b', project);
  node('tools/dist/bundle.js');
}

/** Installs the dependencies that a command needs, in the versions of the lockfile. */
import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { hashOf, run, STATE, step, textOf } from './step.mjs';

/** npm lists the installed packages in this file, once an install is complete. */
const INSTALLED = 'node_modules/.package-lock.json';
/** That list from before an install that has not finished. */
const EARLIER = 'node_modules/.earlier-package-lock.json';
const RECORD = `${STATE}/installed`;
/** At a higher log level, npm warns that a library of the tests asks for Node.js 22, although it works on 20. */
const FLAGS = '--include=dev --ignore-scripts --no-fund --no-audit --loglevel=error';

/** The workspaces in tools/installs, each of which lists the dependencies for one purpose. */
const GROUPS = {
  bundler: "the programs' libraries and the bundler",
  'quick-tests': "the quick tests' libraries",
  declarations: 'the compiler and its types',
  'slow-tests': 'all libraries of the tests',
};

/**
 * @param {string} lockfile
 * @returns {Record<string, { version?: string, optional?: boolean }>}
 */
function packagesIn(lockfile) {
  return JSON.parse(textOf(lockfile) || '{}').packages ?? {};
}

/**
 * Whether each package of the lockfile is installed in its version. Optional packages may be for other systems.
 * @param {string} folder
 */
function isComplete(folder) {
  const installed = packagesIn(`${folder}/${INSTALLED}`);
  return Object.entries(packagesIn(`${folder}/package-lock.json`)).every(([name, { version, optional }]) =>
    name in installed ? installed[name]?.version === version : name === '' || optional,
  );
}

/**
 * @param {string} folder
 * @param {string} words
 */
function npm(folder, words) {
  // npm is a batch file on Windows, which only a shell can start.
  run(`npm ${words} ${FLAGS}`, [], { cwd: folder, shell: true });
}

/** Changes with the lockfile, and with any run of npm that changes node_modules. */
function stateOf() {
  return hashOf([textOf('package-lock.json'), textOf(INSTALLED)]);
}

function installedGroups() {
  const [state, ...groups] = textOf(RECORD).split('\n');
  return state === stateOf() ? groups : [];
}

/** Removes the packages that an interrupted install may have half unpacked, because npm would take them as complete. */
function removeUnfinished() {
  const earlier = packagesIn(EARLIER);
  for (const [folder, { version }] of Object.entries(packagesIn('package-lock.json'))) {
    if (!folder.includes('node_modules/') || earlier[folder]?.version === version) continue;
    rmSync(folder, { recursive: true, force: true });
  }
}

/** @param {keyof typeof GROUPS} group */
export async function install(group) {
  const isNeeded = () => !installedGroups().includes(group) && !isComplete('.');

  await step(`installing ${GROUPS[group]}`, isNeeded, () => {
    // Every other group includes the bundler's.
    const groups = new Set([...installedGroups(), group, 'bundler']);
    if (existsSync(INSTALLED)) renameSync(INSTALLED, EARLIER);
    else if (existsSync(EARLIER)) removeUnfinished();

    // `npm ci` would delete node_modules under a running cluster.
    const command = existsSync(EARLIER) ? 'install --no-save' : 'ci';
    const workspaces = group === 'slow-tests' ? [] : [...groups].map((name) => `--workspace tools/installs/${name}`);
    npm('.', [command, ...workspaces].join(' '));
    rmSync(EARLIER, { force: true });
    writeFileSync(RECORD, [stateOf(), ...groups].join('\n'));
  });
}

/**
 * Installs the tools of a folder with a lockfile of its own. An install from a git URL does not download those.
 * @param {string} folder
 * @param {string} what
 */
export async function installApart(folder, what) {
  await step(
    `installing ${what}`,
    () => !isComplete(folder),
    () => npm(folder, 'ci'),
  );
}

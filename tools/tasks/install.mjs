/** Installs the dependencies that a command needs, in the versions of the lockfile. */
import { existsSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { npm } from './npm.mjs';
import { hashOf, jsonOf, step, textOf } from './step.mjs';

/** npm lists the installed packages in this file, once an install is complete. */
const INSTALLED = 'node_modules/.package-lock.json';
/** That list from before an install that has not finished. */
const EARLIER = 'node_modules/.earlier-package-lock.json';
/** The installed groups. The record lies in node_modules, so that deleting that folder always repairs a clone. */
const RECORD = 'node_modules/.installed-groups';

/** The workspaces in tools/installs, each of which lists the dependencies for one purpose. */
const GROUPS = {
  bundler: "the programs' libraries and the bundler",
  'quick-tests': "the quick tests' libraries",
  declarations: 'the compiler and its types',
  'slow-tests': 'all libraries of the tests',
};

/**
 * @param {string} lockfile
 * @returns {Record<string, { version?: string, optional?: boolean, os?: string[], cpu?: string[],
 *   optionalDependencies?: object }>}
 */
function packagesIn(lockfile) {
  return jsonOf(lockfile).packages ?? {};
}

/**
 * Returns the packages that npm lists, but that are missing or lack their native part for this machine. Such a part is
 * an optional dependency, which npm leaves out in silence if its download fails or it needs a newer Node.js.
 * @param {string} folder
 */
function damagedIn(folder) {
  const [locked, installed] = [packagesIn(`${folder}/package-lock.json`), packagesIn(`${folder}/${INSTALLED}`)];
  const exists = (/** @type {string} */ name) => existsSync(`${folder}/${name}/package.json`);
  const isForThisMachine = (/** @type {string} */ name) =>
    locked[name]?.os?.includes(process.platform) && locked[name].cpu?.includes(process.arch);

  return Object.keys(installed).filter((name) => {
    const optional = Object.keys(installed[name]?.optionalDependencies ?? {}).map((part) => `node_modules/${part}`);
    const parts = optional.filter(isForThisMachine);
    return name.includes('node_modules/') && (!exists(name) || (parts.length > 0 && !parts.some(exists)));
  });
}

/** @param {string} folder */
function isIntact(folder) {
  return Object.keys(packagesIn(`${folder}/${INSTALLED}`)).length > 0 && damagedIn(folder).length === 0;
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
  const isNeeded = () => !isIntact('.') || !(installedGroups().includes(group) || isComplete('.'));

  await step(`installing ${GROUPS[group]}`, isNeeded, async () => {
    // Every other group includes the bundler's.
    const groups = new Set([...installedGroups(), group, 'bundler']);
    for (const folder of damagedIn('.')) rmSync(folder, { recursive: true, force: true });
    if (existsSync(INSTALLED)) renameSync(INSTALLED, EARLIER);
    else if (existsSync(EARLIER)) removeUnfinished();

    // `npm ci` would delete node_modules under a running cluster.
    const command = existsSync(EARLIER) ? ['install', '--no-save'] : ['ci'];
    const workspaces = group === 'slow-tests' ? [] : [...groups].map((name) => `--workspace=tools/installs/${name}`);
    await npm('.', [...command, ...workspaces], () => isIntact('.'));
    rmSync(EARLIER, { force: true });
    writeFileSync(RECORD, [stateOf(), ...groups].join('\n'));
  });
}

/** Ends this process unless all that `npm run package` needs is installed, by whichever package manager. */
export function requirePackageTools() {
  const { devDependencies } = jsonOf('tools/installs/declarations/package.json');
  if (Object.keys(devDependencies).every((name) => existsSync(`node_modules/${name}`))) return;
  console.error(`This clone of Quorate is not built yet. Run \`npm run package\` in ${process.cwd()} first.`);
  process.exit(1);
}

/**
 * Installs the tools of a folder with a lockfile of its own. An install from a git URL does not download those.
 * @param {string} folder
 * @param {string} what
 */
export async function installApart(folder, what) {
  const isInstalled = () => isIntact(folder) && isComplete(folder);
  await step(
    `installing ${what}`,
    () => !isInstalled(),
    () => npm(folder, ['ci'], isInstalled),
  );
}

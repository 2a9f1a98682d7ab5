/** Installs the dependencies that a command needs, in the versions of the lockfile. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { npm } from './npm.mjs';
import { hashOf, jsonOf, step, textOf } from './step.mjs';

/** npm lists the installed packages in this file, once an install is complete. */
const INSTALLED = 'node_modules/.package-lock.json';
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
 * @returns {Record<string, { version?: string, optional?: boolean }>}
 */
function packagesIn(lockfile) {
  return jsonOf(lockfile).packages ?? {};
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

/** Makes the next command install everything afresh. */
export function forgetInstall() {
  rmSync(INSTALLED, { force: true });
}

/** @param {keyof typeof GROUPS} group */
export async function install(group) {
  const isNeeded = () => !(installedGroups().includes(group) || isComplete('.'));

  await step(`installing ${GROUPS[group]}`, isNeeded, async () => {
    const earlier = installedGroups();
    // Every other group includes the bundler's.
    const groups = new Set([...earlier, group, 'bundler']);
    // An install that fails or is interrupted may leave half a package, which only `npm ci` would replace.
    forgetInstall();

    // `npm ci` would delete node_modules under a running cluster, so it does not add a group to a finished install.
    const command = earlier.length > 0 ? ['install', '--no-save'] : ['ci'];
    const workspaces = group === 'slow-tests' ? [] : [...groups].map((name) => `--workspace=tools/installs/${name}`);
    await npm('.', [...command, ...workspaces], () => existsSync(INSTALLED));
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
  const isInstalled = () => isComplete(folder);
  await step(
    `installing ${what}`,
    () => !isInstalled(),
    () => npm(folder, ['ci'], isInstalled),
  );
}

/** Decides which bundles are stale. tools/bundle.ts writes them. */
import { existsSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { runnable } from './compile.mjs';
import { filesIn, node, STATE, stampOf, step, textOf } from './step.mjs';

const PROGRAMS = 'packages/server/dist/programs';
const PAGE = 'packages/ui/dist/files.js';
const TOOLS = ['bundle', 'bundle-files', 'chunks', 'files', 'libraries', 'page', 'plain-members'].map(
  (name) => `tools/${name}.ts`,
);
const MAIN_FILES = { programs: 'quorate.js', libraries: 'index.js' };
const LABELS = { page: 'the web page', programs: 'the programs', libraries: 'the libraries' };

/** @param {string} name A kind of bundle, or `started`. */
function filesOf(name) {
  return textOf(`${STATE}/${name}.files`).split('\n').filter(Boolean);
}

/**
 * @param {keyof typeof MAIN_FILES} kind
 * @param {string} list
 */
function pathsOf(kind, list = kind) {
  return [MAIN_FILES[kind], ...filesOf(list)].map((name) => `${PROGRAMS}/${name}`);
}

/**
 * Renews the wanted bundles. Other stale bundles lose their entry points, so that a test which needs one fails on a
 * missing file, instead of passing on old code. The programs and the libraries contain the page, so they need it too.
 * @param {(keyof typeof LABELS)[]} wanted
 */
export async function bundle(...wanted) {
  const packages = readdirSync('packages').filter((name) => name !== 'testkit' && !name.startsWith('.'));
  const sources = packages.flatMap((name) => [`packages/${name}/package.json`, ...filesIn(`packages/${name}/src`)]);
  const stamps = {
    page: stampOf('page', [...TOOLS, ...filesIn('packages/ui/src')], () => [PAGE]),
    programs: stampOf('programs', [...TOOLS, ...sources], () => pathsOf('programs')),
    libraries: stampOf('libraries', [...TOOLS, ...sources], () => pathsOf('libraries')),
  };

  for (const kind of /** @type {const} */ (['page', 'programs', 'libraries'])) {
    if (wanted.includes(kind)) continue;
    const entries = kind === 'page' ? [PAGE] : pathsOf(kind, `${kind}-entries`);
    await step(
      `removing the stale bundle of ${LABELS[kind]}`,
      () => stamps[kind].isStale() && entries.some(existsSync),
      () => entries.forEach((file) => rmSync(file, { force: true })),
    );
  }

  const findStale = () => wanted.filter((kind) => stamps[kind].isStale());
  const label = new Intl.ListFormat('en-GB').format(findStale().map((kind) => LABELS[kind]));
  await step(
    `bundling ${label}`,
    () => findStale().length > 0,
    async () => {
      const stale = findStale();
      for (const kind of stale) stamps[kind].remove();
      node(await runnable('tools/bundle.ts'), ...stale);
      if (stale.some((kind) => kind !== 'page')) removeOldFiles();
      for (const kind of stale) stamps[kind].write();
    },
  );
}

/** Keeps the present programs through later builds, because a running member loads some of their files on demand. */
export function keepForMembers() {
  const [kept, present] = [new Set(filesOf('started')), filesOf('programs')];
  if (present.every((name) => kept.has(name))) return;
  writeFileSync(`${STATE}/started.files`, [...new Set([...kept, ...present])].join('\n'));
}

function removeOldFiles() {
  const kept = new Set(['programs', 'libraries', 'started'].flatMap(filesOf));
  for (const name of readdirSync(PROGRAMS)) if (!kept.has(name)) rmSync(`${PROGRAMS}/${name}`);
}

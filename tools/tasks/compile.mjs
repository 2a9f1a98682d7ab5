/** Generates and compiles the sources. Only checkTypes() looks at their types. */
import { existsSync, mkdirSync, readdirSync, renameSync, rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { forgetInstall } from './install.mjs';
import { filesIn, jsonOf, node, STATE, stampOf, step, versionOf } from './step.mjs';

export const TSC = 'node_modules/typescript/bin/tsc';
const GENERATED = ['common/tables', 'messages/messages', 'messages/services'];
const COMPILED = `${STATE}/compiled.json`;

/** @param {string} source */
function outputOf(source) {
  return source.replace(/^(packages\/[^/]+|tools|bench)\//, '$1/dist/').replace(/\.(c?)tsx?$/, '.$1js');
}

/** @param {string[]} folders */
function sourcesIn(folders) {
  return folders.flatMap(filesIn).filter((file) => /(?<!\.d)\.c?tsx?$/.test(file));
}

/**
 * Makes a tool runnable without the compiler, which `npm start` does not install. Returns the program's path.
 * @param {string} source
 */
export async function runnable(source) {
  const file = outputOf(source).replace(/js$/, 'mjs');
  const { build } = await import('rolldown').catch(() => {
    forgetInstall();
    console.error(
      'failed\nThe bundler does not load, probably because it is damaged. Repeat the command to reinstall it.',
    );
    process.exit(1);
  });
  const options = { platform: /** @type {const} */ ('node'), external: /^[^./][^:]*$/, tsconfig: 'tsconfig.base.json' };
  try {
    await build({ input: `./${source}`, ...options, output: { file, codeSplitting: false } });
  } catch (error) {
    console.error(`failed\n${/** @type {Error} */ (error).message}`);
    process.exit(1);
  }
  return file;
}

export async function generate() {
  const inputs = ['packages/proto/api', 'packages/proto/generator'].flatMap(filesIn);
  const stamp = stampOf('messages', inputs, () => GENERATED.map((name) => `packages/proto/src/${name}.generated.ts`));
  await step("generating etcd's messages", stamp.isStale, async () => {
    stamp.remove();
    node(await runnable('packages/proto/generator/main.ts'));
    stamp.write();
  });
}

/** @returns {Record<string, string>} The version of each source that was last compiled. */
function readCompiled() {
  return jsonOf(COMPILED);
}

/** Removes the output of deleted sources that this build has no record of, as after a bare `tsc -b`. */
function removeOrphans() {
  const expected = new Set(sourcesIn(['packages']).map(outputOf));
  for (const file of readdirSync('packages').flatMap((name) => filesIn(`packages/${name}/dist/src`))) {
    if (file.endsWith('.js') && !expected.has(file)) rmSync(file);
  }
}

/** `tsc -b` would take our output for its own, so a checkout of the commit that it last built would run this code. */
function removeBuildInfo() {
  for (const folder of ['tools', 'bench', ...readdirSync('packages').map((name) => `packages/${name}`)]) {
    const names = existsSync(`${folder}/dist`) ? readdirSync(`${folder}/dist`) : [];
    for (const name of names) if (name.endsWith('.tsbuildinfo')) rmSync(`${folder}/dist/${name}`);
  }
}

/**
 * Compiles each changed file on its own, to the same JavaScript that `tsc -b` writes.
 * @param {string[]} folders
 */
export async function compile(...folders) {
  const { hash } = stampOf('compiled', [], () => []);
  const versions = new Map(sourcesIn(folders).map((source) => [source, `${hash.slice(0, 8)} ${versionOf(source)}`]));
  const isChanged = (/** @type {string} */ source, /** @type {string | undefined} */ version) =>
    versions.get(source) !== version || !existsSync(outputOf(source));
  const findChanges = (compiled = readCompiled()) => ({
    changed: [...versions.keys()].filter((source) => isChanged(source, compiled[source])),
    removed: Object.keys(compiled).filter((source) => !versions.has(source) && !existsSync(source)),
  });

  await step(
    'compiling',
    () => Object.values(findChanges()).flat().length > 0,
    () => {
      if (!existsSync(COMPILED)) removeOrphans();
      const compiled = readCompiled();
      const { changed, removed } = findChanges(compiled);
      if (!Object.values(compiled).some((version) => version.startsWith(hash.slice(0, 8)))) removeBuildInfo();
      // An import of a deleted file must fail.
      for (const source of removed) {
        for (const ending of ['', '.map']) rmSync(outputOf(source) + ending, { force: true });
        delete compiled[source];
      }

      if (changed.length > 0) emit(changed);
      for (const source of changed) compiled[source] = versions.get(source) ?? '';
      writeFileSync(`${COMPILED}.new`, JSON.stringify(compiled));
      renameSync(`${COMPILED}.new`, COMPILED);
    },
  );
}

/**
 * The compiler has one output directory. Its files lie as deep there as in each package's `dist`, so the relative paths
 * in their source maps survive the move.
 * @param {string[]} sources
 */
function emit(sources) {
  const alone = { noCheck: true, noResolve: true, composite: false, declaration: false, declarationMap: false };
  const compilerOptions = { ...alone, isolatedDeclarations: false, jsx: 'react-jsx', jsxImportSource: 'preact' };
  const project = {
    extends: '../tsconfig.base.json',
    compilerOptions: { ...compilerOptions, rootDir: '..', outDir: '.' },
    files: sources.map((source) => `../${source}`),
  };
  writeFileSync(`${STATE}/tsconfig.json`, JSON.stringify(project));
  node(TSC, '-p', STATE);

  for (const source of sources) {
    const [from, to] = [`${STATE}/${source.replace(/\.(c?)tsx?$/, '.$1js')}`, outputOf(source)];
    mkdirSync(path.dirname(to), { recursive: true });
    for (const ending of ['', '.map']) renameSync(from + ending, to + ending);
  }
}

/**
 * Checks the types of these projects, and writes their declarations.
 * @param {string[]} projects
 */
export async function checkTypes(...projects) {
  await step(
    'checking types',
    () => true,
    () => {
      const startMs = Date.now();
      node(TSC, '-b', ...projects);

      // The compiler may have read a file before it was saved, yet would take its own output for newer from then on.
      for (const source of sourcesIn(['packages', 'tools', 'bench'])) {
        const { mtimeMs } = statSync(source);
        if (mtimeMs > startMs && mtimeMs <= Date.now()) utimesSync(source, new Date(), new Date());
      }
    },
  );
}

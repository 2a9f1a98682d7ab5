/**
 * Checks the layout of the sources:
 * - A package's folders (called rooms here) have a fixed order. A folder may import only from earlier folders.
 * - There are no import cycles, not even through type-only imports.
 * - A package imports only the packages that its package.json names.
 */
import path from 'node:path';
import { read, sources } from './files.js';

/** Each package's source folders, in dependency order. `.` stands for `src/` itself. */
const ROOMS: Readonly<Record<string, readonly string[]>> = {
  client: ['common', 'arguments', 'transport', '.', 'browser'],
  grpc: ['common', 'hpack', 'grpc', 'http2', '.'],
  proto: ['common', 'wire', 'json', 'codec', 'messages', '.'],
  raft: ['.', 'testing'],
  recipes: ['common', 'arguments', 'store', 'recipes', '.'],
  replica: [
    'seams',
    'codec',
    'store',
    'watch',
    'wal',
    'wire',
    'replica/common',
    'replica/tenure',
    'replica/members',
    'replica/state',
    'replica/requests',
    'replica/upkeep',
    'replica/snapshots',
    'replica/boot',
    'replica',
    'adapters',
    'api',
    'arguments',
    'start',
    'member',
    'embedded',
    'testing',
    '.',
  ],
  server: [
    'runtime',
    'common',
    'config',
    'listen',
    'tls',
    'auth',
    'http-api',
    'etcd',
    'etcd-transport',
    'metrics',
    'migrate',
    'run',
    'cli',
    'etcd-command',
    '.',
  ],
  simulator: ['checks', 'world', 'swarm', 'machine', 'recipes', 'cli', '.'],
};

const PACKAGES = ['client', 'grpc', 'proto', 'raft', 'recipes', 'replica', 'server', 'simulator'].map(
  (name) => `packages/${name}`,
);

/** Packages that are checked for import cycles. */
const WITHOUT_CIRCLES = ['client', 'grpc', 'proto', 'raft', 'recipes', 'replica', 'server', 'simulator'].map(
  (name) => `packages/${name}`,
);

/**
 * Allowed imports of the folders that must be free of side effects: maps each folder to other folders and packages. Node.js modules are
 * never allowed.
 */
const PURE: Readonly<Record<string, readonly string[]>> = {
  'packages/raft/src': [],
  'packages/proto/src': [],
  'packages/replica/src/seams': [],
  'packages/replica/src/codec': [],
  'packages/store/src': ['packages/replica/src/codec', 'packages/replica/src/seams', '@quorate/proto'],
  'packages/store/src/watch': ['packages/store/src', 'packages/replica/src/seams'],
  'packages/replica/src/wal': ['packages/replica/src/codec', 'packages/replica/src/seams', '@quorate/raft'],
  'packages/replica/src/wire': ['packages/replica/src/codec', 'packages/replica/src/seams', '@quorate/raft'],
  'packages/replica/src/core': [
    'packages/replica/src/seams',
    'packages/store/src',
    'packages/store/src/watch',
    'packages/replica/src/wal',
    'packages/replica/src/wire',
    '@quorate/raft',
  ],
};

/**
 * Maps a source folder to the package from which it may import only types. The listed folders store or send Raft's data, but need none of
 * Raft's code.
 */
const TYPES_ONLY: Readonly<Record<string, string>> = {
  'packages/replica/src/wal': '@quorate/raft',
  'packages/replica/src/wire': '@quorate/raft',
};

interface Import {
  readonly file: string;
  readonly specifier: string;
  /** Path of the imported file, or name of the imported package. */
  readonly target: string;
  readonly isType: boolean;
}

const IMPORT = /^(?:import|export)\s[^;]*?from\s+'([^']+)'|^import\s+'([^']+)'/gm;

function importsOf(file: string): readonly Import[] {
  return [...read(file).matchAll(IMPORT)].map(([statement, from, bare]) => {
    const specifier = from ?? bare ?? '';
    const target = specifier.startsWith('.')
      ? path.posix.join(path.posix.dirname(file), specifier).replace(/\.js$/, '.ts')
      : specifier.replace(/^(@[^/]+\/[^/]+|[^/@][^/]*).*$/, '$1');
    return { file, specifier, target, isType: /^(?:import|export)\s+type\s/.test(statement) };
  });
}

function isInside(target: string, place: string): boolean {
  return target === place || target.startsWith(`${place}/`);
}

function* pureProblems(): Generator<string> {
  for (const [room, allowed] of Object.entries(PURE)) {
    for (const { file, specifier, target, isType } of sources(room).flatMap(importsOf)) {
      if (![room, ...allowed].some((place) => isInside(target, place)))
        yield `${file}: ${room} may not import ${specifier}`;
      if (TYPES_ONLY[room] === target && !isType) yield `${file}: ${room} may import only types from ${specifier}`;
    }
  }
}

function* orderProblems(): Generator<string> {
  for (const [name, rooms] of Object.entries(ROOMS)) {
    const folder = `packages/${name}/src`;
    // A folder that ROOMS does not list is treated as part of its parent folder, provided that ROOMS lists the parent.
    const roomOf = (file: string): string => {
      const own = path.posix.relative(folder, path.posix.dirname(file)) || '.';
      const around = path.posix.dirname(own);
      return !rooms.includes(own) && around !== '.' && rooms.includes(around) ? around : own;
    };
    for (const { file, target } of sources(folder).flatMap(importsOf)) {
      const [own, other] = [roomOf(file), roomOf(target)];
      if (!rooms.includes(own)) yield `${file}: tools/rooms.ts does not know the room ${own}`;
      else if (target.startsWith(`${folder}/`) && rooms.indexOf(other) > rooms.indexOf(own)) {
        yield `${file}: ${own} may not import from ${other}, which stands above it`;
      }
    }
  }
}

function* manifestProblems(): Generator<string> {
  for (const folder of PACKAGES) {
    const { name, dependencies = {} } = JSON.parse(read(`${folder}/package.json`)) as {
      name: string;
      dependencies?: Record<string, string>;
    };
    for (const { file, specifier, target } of sources(`${folder}/src`).flatMap(importsOf)) {
      const isOwn = specifier.startsWith('.') || specifier.startsWith('node:') || target === name;
      if (!isOwn && !(target in dependencies)) yield `${file}: ${folder}/package.json does not name ${target}`;
    }
  }
}

/** Finds import cycles by following each file's imports. */
function* circles(files: readonly string[]): Generator<string> {
  const done = new Set<string>();
  const trail: string[] = [];
  function* follow(file: string): Generator<string> {
    const start = trail.indexOf(file);
    if (start !== -1) {
      yield `files import each other in a circle: ${[...trail.slice(start), file].join(' -> ')}`;
      return;
    }
    if (done.has(file)) return;
    trail.push(file);
    for (const { specifier, target } of importsOf(file)) if (specifier.startsWith('.')) yield* follow(target);
    trail.pop();
    done.add(file);
  }
  for (const file of files) yield* follow(file);
}

/** Returns a description of each broken rule. */
export function* layoutProblems(): Generator<string> {
  yield* pureProblems();
  yield* orderProblems();
  yield* manifestProblems();
  yield* circles(WITHOUT_CIRCLES.flatMap((folder) => sources(`${folder}/src`)));
}

/**
 * Checks the layout of the sources:
 * - The packages have a fixed order, and so have the folders of each. Code may import only from earlier ones.
 * - A package imports only the packages that its package.json names, and pure folders import no side effects.
 * - Code outside a member's packages and `server` imports them only through the entry points in their package.json.
 * - There are no import cycles, not even through type-only imports.
 * - Only one file of the product asks for the name of the operating system.
 * - No package is so large that it hides the design.
 */
import { existsSync } from 'node:fs';
import path from 'node:path';
import { packagesWith, ROOT, read, sources } from './files.js';

/** The largest share of all source lines that one package may hold. */
const PACKAGE_SHARE_MAX = 0.3;

/** The packages that make up a member, and the most source lines that each may have. */
const MEMBER_PACKAGES: readonly string[] = ['io', 'wal', 'transport', 'replica', 'backup', 'member'];
const MEMBER_PACKAGE_LINES_MAX = 15_000;

/**
 * The packages and their folders, in dependency order. `.` means `src/` itself. A subfolder that is not listed is part
 * of its parent.
 */
const ORDER: Readonly<Record<string, string>> = {
  common: '.',
  raft: 'common config log tracking . testing',
  proto: 'common wire json codec messages .',
  grpc: 'common hpack grpc http2 .',
  'state-machine':
    'model bytes keyspace auth codec read write snapshot history browse state-machine.ts watch reference .',
  'etcd-files': '.',
  runtime: '.',
  io: 'interfaces ownership system passwords disk tls virtual .',
  wal: 'format .',
  transport: 'wire tcp virtual',
  replica: 'common members state requests timing versions time admission compaction snapshots checks boot .',
  backup: 'common bucket format read open.ts retention.ts etcd-conversion rebuild upload owner .',
  store: 'common arguments contention backend retries leases writes kv .',
  recipes: 'common cron codecs locks values memo channel rate-limit schedule transact .',
  queue: 'common dispatch add inspect work manage .',
  api: '.',
  member:
    'member/interface member/arguments member/start member/backup member/repair member member/reopening embedded .',
  adapters: 'waiting-calls.ts key-order.ts key-reader.ts prefixed-store.ts bounded-store.ts socket.io .',
  ui: 'protocol common kit pages frame .',
  client: 'common arguments transport calls . browser',
  server: `runtime common config budget http tls auth traffic http-api
    etcd/common etcd/kv etcd/watch etcd/lease etcd/cluster etcd/maintenance etcd/auth etcd/concurrency etcd/queue etcd/guards etcd etcd/transport
    reload metrics ui/common ui/keys ui/work ui/users ui/cluster ui/guards ui/http ui startup .`,
  simulator: 'checks world swarm/clients swarm/faults swarm machine recipes backups cli .',
  cli: 'common connection cluster backup offline keys undo queue schedule users certificates migrate serve playground etcd-command .',
  library: 'sharing .',
  testkit: 'common systems contracts processes releases . servers',
};

/**
 * The folders without I/O, and the entry points that each may import besides common's. `NAME/*` allows a whole package.
 */
const PURE: Readonly<Record<string, readonly string[]>> = {
  'packages/common/src': [],
  'packages/raft/src': [],
  'packages/proto/src': [],
  'packages/state-machine/src': ['@quorate/proto/*'],
  'packages/io/src/interfaces': ['@quorate/state-machine/*'],
  'packages/io/src/ownership': [],
  'packages/wal/src': ['@quorate/raft/*', '@quorate/io'],
  'packages/transport/src/wire': ['@quorate/raft/*', '@quorate/state-machine/*', '@quorate/io'],
  'packages/replica/src': [
    '@quorate/raft/*',
    '@quorate/state-machine/*',
    '@quorate/io',
    '@quorate/wal',
    '@quorate/transport/wire',
  ],
};

/** Folders that store or send Raft's data but need none of Raft's code, so they may import only its types. */
const RAFT_TYPES_ONLY: readonly string[] = ['packages/wal/src', 'packages/transport/src/wire'];

const SYSTEMS = 'packages/io/src/system/operating-system.ts';
const PACKAGES = packagesWith('src');

interface Import {
  readonly file: string;
  readonly specifier: string;
  /** Path of the imported file, or name of the imported package. */
  readonly target: string;
  readonly isType: boolean;
}

/** Matches static imports, re-exports, and `import()` of a literal. */
const IMPORT = /^(?:import|export)\s[^;]*?from\s+'([^']+)'|(?:^import\s+|\bimport\(\s*)'([^']+)'/gm;

function sourceOf(module: string): string {
  const component = module.replace(/\.js$/, '.tsx');
  return existsSync(path.join(ROOT, component)) ? component : module.replace(/\.js$/, '.ts');
}

function importsOf(file: string): readonly Import[] {
  return [...read(file).matchAll(IMPORT)].map(([statement, from, bare]) => {
    const specifier = from ?? bare ?? '';
    const target = specifier.startsWith('.')
      ? sourceOf(path.posix.join(path.posix.dirname(file), specifier))
      : specifier.replace(/^(@[^/]+\/[^/]+|[^/@][^/]*).*$/, '$1');
    return { file, specifier, target, isType: /^(?:import|export)\s+type\s/.test(statement) };
  });
}

function* pureProblems(): Generator<string> {
  for (const [folder, allowed] of Object.entries(PURE)) {
    for (const { file, specifier, target, isType } of sources(folder).flatMap(importsOf)) {
      const isAllowed = [...allowed, '@quorate/common/*'].some((one) => one === specifier || one === `${target}/*`);
      if (!specifier.startsWith('.') && !isAllowed) yield `${file}: ${folder} may not import ${specifier}`;
      if (RAFT_TYPES_ONLY.includes(folder) && target === '@quorate/raft' && !isType) {
        yield `${file}: ${folder} may import only types from ${specifier}`;
      }
    }
  }
}

function* orderProblems(name: string): Generator<string> {
  const root = `packages/${name}/src`;
  const order = (ORDER[name] ?? '').split(/\s+/);
  const placeOf = (file: string): string => {
    const own = path.posix.relative(root, file);
    const folder = path.posix.dirname(own);
    const parent = path.posix.dirname(folder);
    return [own, folder, ...(parent === '.' ? [] : [parent])].find((one) => order.includes(one)) ?? folder;
  };

  for (const file of sources(root)) {
    const own = placeOf(file);
    if (!order.includes(own)) yield `${file}: tools/layout.ts does not list the folder ${own}`;

    for (const { specifier, target } of importsOf(file)) {
      if (!specifier.startsWith('.')) continue;
      if (!target.startsWith(`${root}/`)) {
        yield `${file}: ${specifier} is outside ${root}; import another package by its name`;
      } else if (order.indexOf(placeOf(target)) > order.indexOf(own)) {
        yield `${file}: ${own} may not import ${specifier}, because ${placeOf(target)} comes later`;
      }
    }
  }
}

function* manifestProblems(name: string): Generator<string> {
  const manifest = `packages/${name}/package.json`;
  const { dependencies } = JSON.parse(read(manifest)) as Record<string, object | undefined>;
  // Only the published package names the optional peers. npm would install those of a workspace for `npm start`.
  const { peerDependencies } = JSON.parse(read('package.json')) as Record<string, object | undefined>;
  const named = { ...dependencies, ...peerDependencies };
  const order = Object.keys(ORDER).map((one) => `@quorate/${one}`);
  for (const { file, specifier, target } of sources(`packages/${name}/src`).flatMap(importsOf)) {
    const isOwn = specifier.startsWith('.') || specifier.startsWith('node:');
    if (!isOwn && !(target in named)) yield `${file}: ${manifest} does not name ${target}`;
    if (order.indexOf(target) > order.indexOf(`@quorate/${name}`)) {
      yield `${file}: ${name} may not import ${target}, which comes later`;
    }
  }
}

function* entryProblems(folder: string, files: readonly string[]): Generator<string> {
  const { name, exports } = JSON.parse(read(`packages/${folder}/package.json`)) as { name: string; exports: object };
  const entries = Object.keys(exports).map((entry) => path.posix.join(name, entry));
  const outside = files.filter((file) => !file.startsWith(`packages/${folder}/`));
  for (const { file, specifier, target } of outside.flatMap(importsOf)) {
    // A relative path may lead there from the source or from the compiled file.
    const isInside = target === name || new RegExp(`/${folder}/(dist|src|test)/`).test(specifier);
    if (isInside && !entries.includes(specifier)) {
      yield `${file}: ${specifier} is no entry point of ${folder}; export the name from one of ${entries.join(', ')}`;
    }
  }
}

/** Finds import cycles by following each file's imports. */
function* cycles(files: readonly string[]): Generator<string> {
  const unvisited = new Set(files);
  const trail: string[] = [];
  function* follow(file: string): Generator<string> {
    const start = trail.indexOf(file);
    if (start !== -1) yield `import cycle: ${[...trail.slice(start), file].join(' -> ')}`;
    if (!unvisited.delete(file)) return;
    trail.push(file);
    for (const { target } of importsOf(file)) yield* follow(target);
    trail.pop();
  }
  for (const file of files) yield* follow(file);
}

function* systemProblems(): Generator<string> {
  for (const file of PACKAGES.filter((name) => name !== 'testkit').flatMap((name) => sources(`packages/${name}/src`))) {
    if (file !== SYSTEMS && read(file).includes('process.platform')) {
      yield `${file}: ask ${SYSTEMS} instead of process.platform`;
    }
  }
}

/** Blank lines are free, so that no limit discourages paragraphs. */
function countLines(file: string): number {
  return read(file).split('\n').filter(Boolean).length;
}

function* sizeProblems(): Generator<string> {
  const shipped = PACKAGES.map((name) => sources(`packages/${name}/src`));
  const lines = shipped.map((files) => files.reduce((sum, file) => sum + countLines(file), 0));
  const all = lines.reduce((sum, count) => sum + count, 0);
  for (const [at, count] of lines.entries()) {
    if (MEMBER_PACKAGES.includes(PACKAGES[at] ?? '') && count > MEMBER_PACKAGE_LINES_MAX) {
      yield `packages/${PACKAGES[at]}: ${count} source lines; the limit is ${MEMBER_PACKAGE_LINES_MAX}`;
    }
    if (count > all * PACKAGE_SHARE_MAX) {
      yield `packages/${PACKAGES[at]}: ${count} of ${all} source lines; the limit is ${PACKAGE_SHARE_MAX * 100} %`;
    }
  }
}

/** Returns a description of each broken rule. */
export function* layoutProblems(): Generator<string> {
  yield* pureProblems();
  for (const name of PACKAGES) {
    yield* orderProblems(name);
    yield* manifestProblems(name);
  }
  const files = ['packages', 'tools', 'bench'].flatMap(sources);
  for (const folder of [...MEMBER_PACKAGES, 'server']) yield* entryProblems(folder, files);
  yield* cycles(files);
  yield* systemProblems();
  yield* sizeProblems();
}

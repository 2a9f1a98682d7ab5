/** Checks that the name of an exported type, interface or class has one meaning in all packages. */

/** The names that several packages export, by those packages. */
const SHARED: Readonly<Record<string, string>> = {
  // One thing, seen from several layers or from both ends of a connection.
  'queue ui': 'Job JobState',
  'recipes ui': 'Lock Run Schedule',
  'store ui': 'Lease',
  'io store': 'Clock',
  'member store': 'CloseOptions',
  'state-machine store': 'KeyRange KeyValue WatchEvent WatchOptions',
  'backup replica': 'Branch Timeline',
  'client replica': 'MemberList',
  'client grpc':
    'CallDependencies Connection ConnectionDependencies Metadata Receiver ReceiverDependencies RequestHead Sender',
  'client io': 'TlsOptions',
  'client member': 'Cluster MemberInfo',
  'client transport': 'FrameError',
  'client server': 'Renewals',
  'client state-machine ui': 'Permission',
  'grpc server': 'Evictable',
  'adapters adapters': 'SessionStore',
  'replica ui': 'CheckResult',
  'member ui': 'Histogram Leadership',
  'server ui': 'CallError Problem Scope',
  'state-machine ui': 'Difference Hit User',
  // Different things whose names are public.
  'proto recipes': 'Codec',
  'simulator state-machine store': 'Operation',
  'member raft state-machine ui': 'Role',
  'member simulator': 'Caller',
};

const EXPORTED = /^export (?:abstract )?(?:type|interface|class) (\w+)/gm;
/** The packages' sources, except the messages whose names etcd has chosen. */
const CHECKED = /^packages\/(?!proto\/src\/messages\/)[^/]+\/src\//;

export function checkTypeNames(files: readonly string[], read: (file: string) => string): readonly string[] {
  const filesByName = new Map<string, readonly string[]>();
  for (const file of files.filter((one) => CHECKED.test(one))) {
    for (const [, name = ''] of read(file).matchAll(EXPORTED)) {
      filesByName.set(name, [...(filesByName.get(name) ?? []), file]);
    }
  }

  const problems: string[] = [];
  for (const [name, exporters] of filesByName) {
    const packages = exporters.map((file) => file.split('/')[1] ?? '').toSorted();
    if (exporters.length === 1 || SHARED[packages.join(' ')]?.split(/\s+/).includes(name) === true) continue;
    problems.push(
      `${exporters.join(', ')}: each exports a type ${name}. Rename one, or see tools/checks/type-names.ts`,
    );
  }
  return problems;
}

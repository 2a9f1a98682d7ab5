/**
 * Writes a container image without a container engine, and prints its path. The image holds the Node.js that runs this file, its shared
 * libraries, and the package's files. The archive is an OCI layout that `docker load` also accepts:
 *
 *     index.json, oci-layout    for skopeo, podman, containerd, kind
 *     manifest.json             for docker
 *     blobs/sha256/…            three layers, their configuration and their manifest
 *
 * Timestamps, owners, modes and file order are fixed, so that the same Node.js and the same sources make the same image, byte for byte.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { constants, gzipSync } from 'node:zlib';

const ROOT = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..');
/** The image's user id, as in deploy/Dockerfile. It must be numeric for Kubernetes to verify that the user is not root. */
const USER = 65_532;
/** OCI architecture names that differ from Node.js's names. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'amd64' };
const PROGRAMS = ['quorate', 'quorate-etcd'] as const;
/** Libraries that glibc versions before 2.34 load at run time to resolve host names. ldd does not list them. */
const LOOKUP_LIBRARIES = ['libnss_files.so.2', 'libnss_dns.so.2', 'libresolv.so.2'];
/** The flag `--fast` is meant for tests: compression takes a third of the time, but the archive is larger. */
const COMPRESSION = process.argv.includes('--fast') ? { level: constants.Z_BEST_SPEED } : {};
/** The day on which each major version of Node.js stops getting security fixes. Later versions count as supported. */
const END_OF_LIFE: Readonly<Record<number, string>> = {
  20: '2026-04-30',
  22: '2027-04-30',
  23: '2025-06-01',
  24: '2028-04-30',
  25: '2026-06-01',
  26: '2029-04-30',
};

interface Manifest {
  readonly version: string;
  readonly description: string;
  readonly license: string;
  readonly dependencies?: Readonly<Record<string, string>>;
}

interface Blob {
  readonly digest: string;
  readonly size: number;
}

/** A directory that becomes a layer of the container image. All files in the layer have the same owner. */
interface Layer {
  readonly folder: string;
  readonly owner: number;
}

function readManifest(file: string): Manifest {
  return JSON.parse(readFileSync(file, 'utf8')) as Manifest;
}

function place(from: string, root: string, to: string): void {
  const target = path.join(root, to);
  mkdirSync(path.dirname(target), { recursive: true });
  copyFileSync(from, target);
}

function write(root: string, to: string, text: string, mode = 0o644): void {
  const target = path.join(root, to);
  mkdirSync(path.dirname(target), { recursive: true });
  writeFileSync(target, text, { mode });
}

/** Ends the process if its Node.js gets no security fixes any more. The flag `--any-node` is meant for tests. */
function requireSupportedNode(): void {
  const end = END_OF_LIFE[Number.parseInt(process.versions.node, 10)];
  if (end === undefined || new Date() < new Date(end) || process.argv.includes('--any-node')) return;
  process.stderr.write(
    `The image would hold Node.js ${process.versions.node}, which reached its end of life on ${end}.\n` +
      'Name a supported one with `make image NODE=/path/to/node`, or build deploy/Dockerfile.\n',
  );
  process.exit(1);
}

/** Copies Node.js and its libraries, and writes the few system files that programs need. */
function layNode(root: string): void {
  place(process.execPath, root, 'usr/local/bin/node');
  const linked = execFileSync('ldd', [process.execPath], { encoding: 'utf8' });
  const libraries = [...linked.matchAll(/(\/\S+) \(0x/g)].map(([, file = '']) => file);
  const besides = path.dirname(libraries.find((file) => /\/libc\.|\/ld-musl/.test(file)) ?? '/lib');
  const loaded = LOOKUP_LIBRARIES.map((name) => path.join(besides, name)).filter((file) => existsSync(file));
  // Some builds, such as conda's, find their own libraries relative to the program. Those go where the loader always looks.
  const own = `${path.dirname(process.execPath)}/`;
  for (const file of new Set([...libraries, ...loaded])) {
    place(file, root, file.startsWith(own) ? path.join(besides, path.basename(file)) : file);
  }
  write(root, 'etc/passwd', `root:x:0:0:root:/:/sbin/nologin\nquorate:x:${USER}:${USER}:quorate:/data:/sbin/nologin\n`);
  write(root, 'etc/group', `root:x:0:\nquorate:x:${USER}:\n`);
  write(root, 'etc/hosts', '127.0.0.1 localhost\n::1 localhost\n');
  write(root, 'etc/nsswitch.conf', 'hosts: files dns\n');
}

/** Copies all dependencies of a package, direct and indirect. */
function layDependencies(manifestFile: string, modules: string, done: Set<string>): void {
  const { dependencies = {} } = readManifest(manifestFile);
  const { resolve } = createRequire(manifestFile);
  for (const name of Object.keys(dependencies)) {
    const folder = (resolve.paths(name) ?? [])
      .map((at) => path.join(at, name))
      .find((at) => existsSync(path.join(at, 'package.json')));
    if (folder === undefined) throw new Error(`${name} is not installed: npm ci`);
    const target = path.join(modules, path.relative(path.join(ROOT, 'node_modules'), folder));
    if (done.has(target)) continue;
    done.add(target);
    cpSync(folder, target, { recursive: true });
    layDependencies(path.join(folder, 'package.json'), modules, done);
  }
}

function layPackage(root: string): void {
  const home = 'opt/quorate';
  const programs = path.join(ROOT, 'packages', 'server', 'dist', 'programs');
  if (!existsSync(programs)) throw new Error('build first: make build');
  cpSync(programs, path.join(root, home, 'dist', 'programs'), { recursive: true });
  for (const file of ['package.json', 'LICENSE']) place(path.join(ROOT, file), root, path.join(home, file));
  layDependencies(path.join(ROOT, 'package.json'), path.join(root, home, 'node_modules'), new Set());
  for (const name of PROGRAMS) {
    const program = `#!/usr/local/bin/node\nimport('/${home}/dist/programs/${name}.js');\n`;
    write(root, `usr/local/bin/${name}`, program, 0o755);
  }
}

/** Packs a directory. Timestamps, owners and file order are fixed, so that equal files give equal archives. */
function pack(folder: string, owner: number): Buffer {
  const same = ['--format=gnu', '--sort=name', '--mtime=@0', '--numeric-owner', '--mode=u=rwX,go=rX'];
  const words = [
    '-c',
    ...same,
    `--owner=${owner}`,
    `--group=${owner}`,
    '-C',
    folder,
    ...readdirSync(folder).toSorted(),
  ];
  return execFileSync('tar', words, { maxBuffer: 2 ** 31 - 1 });
}

function hash(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

function addBlob(layout: string, content: Uint8Array | object): Blob {
  const bytes = content instanceof Uint8Array ? content : Buffer.from(JSON.stringify(content));
  const digest = hash(bytes);
  writeFileSync(path.join(layout, 'blobs', 'sha256', digest), bytes);
  return { digest: `sha256:${digest}`, size: bytes.length };
}

function blobPath({ digest }: Blob): string {
  return `blobs/${digest.replace(':', '/')}`;
}

function settingsOf(manifest: Manifest): object {
  return {
    User: `${USER}:${USER}`,
    ExposedPorts: { '2379/tcp': {}, '2380/tcp': {} },
    Env: [
      'PATH=/usr/local/bin:/usr/bin:/bin',
      'SERVER_ADDRESS=:2379',
      'SERVICE_RAFT_ADDR=:2380',
      'SERVICE_RAFT_STORE_DIR=/data/member',
      'QUORATE_ENDPOINTS=localhost:2379',
    ],
    Entrypoint: ['/usr/local/bin/quorate'],
    Cmd: ['serve'],
    Volumes: { '/data': {} },
    WorkingDir: '/data',
    StopSignal: 'SIGTERM',
    Labels: {
      'org.opencontainers.image.title': 'quorate',
      'org.opencontainers.image.description': manifest.description,
      'org.opencontainers.image.version': manifest.version,
      'org.opencontainers.image.licenses': manifest.license,
    },
  };
}

const TYPE = 'application/vnd.oci.image';

function writeLayout(layout: string, layers: readonly Layer[], manifest: Manifest): void {
  mkdirSync(path.join(layout, 'blobs', 'sha256'), { recursive: true });
  const packed = layers.map(({ folder, owner }) => pack(folder, owner));
  const blobs = packed.map((archive) => addBlob(layout, gzipSync(archive, COMPRESSION)));
  const platform = { architecture: ARCHITECTURES[process.arch] ?? process.arch, os: 'linux' };
  const config = addBlob(layout, {
    created: '1970-01-01T00:00:00Z',
    ...platform,
    config: settingsOf(manifest),
    rootfs: { type: 'layers', diff_ids: packed.map((archive) => `sha256:${hash(archive)}`) },
  });
  const image = addBlob(layout, {
    schemaVersion: 2,
    mediaType: `${TYPE}.manifest.v1+json`,
    config: { mediaType: `${TYPE}.config.v1+json`, ...config },
    layers: blobs.map((blob) => ({ mediaType: `${TYPE}.layer.v1.tar+gzip`, ...blob })),
  });
  const annotations = { 'org.opencontainers.image.ref.name': manifest.version };
  const index = {
    schemaVersion: 2,
    mediaType: `${TYPE}.index.v1+json`,
    manifests: [{ mediaType: `${TYPE}.manifest.v1+json`, ...image, platform, annotations }],
  };
  const forDocker = [
    { Config: blobPath(config), RepoTags: [`quorate:${manifest.version}`], Layers: blobs.map(blobPath) },
  ];
  write(layout, 'oci-layout', JSON.stringify({ imageLayoutVersion: '1.0.0' }));
  write(layout, 'index.json', JSON.stringify(index));
  write(layout, 'manifest.json', JSON.stringify(forDocker));
}

if (process.platform !== 'linux') throw new Error('an image holds the Node.js that makes it: make it on Linux');
requireSupportedNode();
const folder = mkdtempSync(path.join(tmpdir(), 'quorate-image-'));
try {
  const [node = '', quorate = '', data = '', layout = ''] = ['node', 'quorate', 'data', 'layout'].map((name) =>
    path.join(folder, name),
  );
  layNode(node);
  layPackage(quorate);
  mkdirSync(path.join(data, 'data'), { recursive: true });
  const manifest = readManifest(path.join(ROOT, 'package.json'));
  const layers = [
    { folder: node, owner: 0 },
    { folder: quorate, owner: 0 },
    { folder: data, owner: USER },
  ];
  writeLayout(layout, layers, manifest);
  const archive = path.join(ROOT, 'archives', `quorate-${manifest.version}-image-${process.arch}.tar`);
  mkdirSync(path.dirname(archive), { recursive: true });
  writeFileSync(archive, pack(layout, 0));
  process.stdout.write(`${archive}\n`);
} finally {
  rmSync(folder, { recursive: true, force: true });
}

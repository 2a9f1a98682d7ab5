/**
 * Writes the two container images of deploy/Dockerfile without a container engine. Prints the path of the ordinary one,
 * and on standard error that of the one for etcd's place. An image holds the Node.js that runs this file, its shared
 * libraries, and the package's files. Each archive is an OCI layout that `docker load` also accepts:
 *
 *     index.json, oci-layout    for skopeo, podman, containerd, kind
 *     manifest.json             for docker
 *     blobs/sha256/…            three layers, their configuration and their manifest
 *
 * Timestamps, owners, modes and file order are fixed, so that the same Node.js and the same sources make the same
 * image, byte for byte.
 */

import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  copyFileSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { constants, gzipSync } from 'node:zlib';
import { copyDependencies } from './dependencies.js';
import { ROOT } from './files.js';
import { copyBundles } from './shipped-bundles.js';

/**
 * The image's user id, as in deploy/Dockerfile. It must be numeric for Kubernetes to verify that the user is not root.
 */
const USER = 65_532;
/** OCI architecture names that differ from Node.js's names. */
const ARCHITECTURES: Readonly<Record<string, string>> = { x64: 'amd64' };
const HOME = 'opt/quorate';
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
}

interface Blob {
  readonly digest: string;
  readonly size: number;
}

interface Layer {
  readonly compressed: Buffer;
  /** Digest of the uncompressed layer. */
  readonly diffId: string;
}

interface Image {
  readonly name: string;
  readonly settings: object;
  readonly layers: readonly Layer[];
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
  // Some builds, such as conda's, find their own libraries relative to the program. Those go where the loader always
  // looks.
  const own = `${path.dirname(process.execPath)}/`;
  for (const file of new Set([...libraries, ...loaded])) {
    place(file, root, file.startsWith(own) ? path.join(besides, path.basename(file)) : file);
  }

  write(root, 'etc/passwd', `root:x:0:0:root:/:/sbin/nologin\nquorate:x:${USER}:${USER}:quorate:/data:/sbin/nologin\n`);
  write(root, 'etc/group', `root:x:0:\nquorate:x:${USER}:\n`);
  write(root, 'etc/hosts', '127.0.0.1 localhost\n::1 localhost\n');
  write(root, 'etc/nsswitch.conf', 'hosts: files dns\n');
}

function layPackage(root: string): void {
  copyBundles(path.join(root, HOME, 'dist', 'programs'));
  for (const file of ['package.json', 'LICENSE']) place(path.join(ROOT, file), root, path.join(HOME, file));
  copyDependencies(path.join(root, HOME));
  for (const name of PROGRAMS) layProgram(root, name, name);
}

function layProgram(root: string, name: string, program: string): void {
  const text = `#!/usr/local/bin/node\nimport('/${HOME}/dist/programs/${program}.js');\n`;
  write(root, `usr/local/bin/${name}`, text, 0o755);
}

function layEtcd(root: string): void {
  layProgram(root, 'etcd', 'quorate-etcd');
  // A restore from a pipe needs a temporary directory.
  for (const folder of ['var/lib/etcd', 'tmp']) mkdirSync(path.join(root, folder), { recursive: true });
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

const PATH = 'PATH=/usr/local/bin:/usr/bin:/bin';

const QUORATE_SETTINGS = {
  User: `${USER}:${USER}`,
  Env: [
    PATH,
    'QUORATE_LISTEN=:2379',
    'QUORATE_PEER_LISTEN=:2380',
    'QUORATE_DATA_DIR=/data/member',
    'QUORATE_ENDPOINTS=localhost:2379',
  ],
  Entrypoint: ['/usr/local/bin/quorate'],
  Cmd: ['serve'],
  Volumes: { '/data': {} },
  WorkingDir: '/data',
};

/** Like etcd's image, this one names no user, and so runs as root. */
const ETCD_SETTINGS = { Env: [PATH], Entrypoint: [], Cmd: ['/usr/local/bin/etcd'], WorkingDir: '/var/lib/etcd' };

function settingsOf({ name, settings }: Image, manifest: Manifest): object {
  return {
    ...settings,
    ExposedPorts: { '2379/tcp': {}, '2380/tcp': {} },
    StopSignal: 'SIGTERM',
    Labels: {
      'org.opencontainers.image.title': name,
      'org.opencontainers.image.description': manifest.description,
      'org.opencontainers.image.version': manifest.version,
      'org.opencontainers.image.licenses': manifest.license,
    },
  };
}

/** Makes a layer of the files that `lay` writes. All of them get the same owner. */
function layerOf(folder: string, owner: number, lay: (root: string) => void): Layer {
  const root = mkdtempSync(path.join(folder, 'layer-'));
  lay(root);
  const packed = pack(root, owner);
  return { compressed: gzipSync(packed, COMPRESSION), diffId: `sha256:${hash(packed)}` };
}

const TYPE = 'application/vnd.oci.image';

function writeLayout(layout: string, made: Image, manifest: Manifest): void {
  mkdirSync(path.join(layout, 'blobs', 'sha256'), { recursive: true });
  const blobs = made.layers.map(({ compressed }) => addBlob(layout, compressed));

  const platform = { architecture: ARCHITECTURES[process.arch] ?? process.arch, os: 'linux' };
  const config = addBlob(layout, {
    created: '1970-01-01T00:00:00Z',
    ...platform,
    config: settingsOf(made, manifest),
    rootfs: { type: 'layers', diff_ids: made.layers.map(({ diffId }) => diffId) },
  });
  const image = addBlob(layout, {
    schemaVersion: 2,
    mediaType: `${TYPE}.manifest.v1+json`,
    config: { mediaType: `${TYPE}.config.v1+json`, ...config },
    layers: blobs.map((blob) => ({ mediaType: `${TYPE}.layer.v1.tar+gzip`, ...blob })),
  });

  const annotations = {
    'org.opencontainers.image.ref.name': manifest.version,
    // containerd does not complete the name of an image that it imports, whereas a kubelet asks for the complete name.
    'io.containerd.image.name': `docker.io/library/${made.name}:${manifest.version}`,
  };
  const index = {
    schemaVersion: 2,
    mediaType: `${TYPE}.index.v1+json`,
    manifests: [{ mediaType: `${TYPE}.manifest.v1+json`, ...image, platform, annotations }],
  };
  const forDocker = [
    { Config: blobPath(config), RepoTags: [`${made.name}:${manifest.version}`], Layers: blobs.map(blobPath) },
  ];

  write(layout, 'oci-layout', JSON.stringify({ imageLayoutVersion: '1.0.0' }));
  write(layout, 'index.json', JSON.stringify(index));
  write(layout, 'manifest.json', JSON.stringify(forDocker));
}

/** Returns the path of the archive. */
function writeImage(folder: string, image: Image): string {
  const manifest = readManifest(path.join(ROOT, 'package.json'));
  const layout = path.join(folder, image.name);
  writeLayout(layout, image, manifest);
  const archive = path.join(ROOT, 'archives', `${image.name}-${manifest.version}-image-${process.arch}.tar`);
  mkdirSync(path.dirname(archive), { recursive: true });
  writeFileSync(archive, pack(layout, 0));
  return archive;
}

if (process.platform !== 'linux') throw new Error('an image holds the Node.js that makes it: make it on Linux');
requireSupportedNode();
const folder = mkdtempSync(path.join(tmpdir(), 'quorate-image-'));
try {
  const shared = [layerOf(folder, 0, layNode), layerOf(folder, 0, layPackage)];
  const data = layerOf(folder, USER, (root) => mkdirSync(path.join(root, 'data')));
  const quorate = { name: 'quorate', settings: QUORATE_SETTINGS, layers: [...shared, data] };
  const etcd = { name: 'quorate-etcd', settings: ETCD_SETTINGS, layers: [...shared, layerOf(folder, 0, layEtcd)] };
  process.stdout.write(`${writeImage(folder, quorate)}\n`);
  process.stderr.write(`for etcd's place: ${writeImage(folder, etcd)}\n`);
} finally {
  rmSync(folder, { recursive: true, force: true });
}

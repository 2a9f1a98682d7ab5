/**
 * Writes images.tar, with the images of this release, of the previous one, and of a pod's sandbox.
 *
 * The images hold only Quorate. node.sh mounts the guest's Node.js and a few tools into each container in place of a
 * base image, which the emulator would need minutes to import.
 */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { chmodSync, mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { QUORATE_VERSION } from '@quorate/server/common/version';
import { type ReleaseVersion, unpack } from '@quorate/testkit/releases/frozen';

/** The repository in the manual's commands. */
const REPOSITORY = 'registry.example/quorate';
/** Not a version, because the code keeps the previous release's version until the next release. */
export const PREVIOUS_TAG = 'previous';
const COMMON = { User: '65532:65532', Env: ['PATH=/usr/local/bin:/usr/bin'] };
const QUORATE = { ...COMMON, Entrypoint: ['/usr/local/bin/quorate'], Cmd: ['serve'] };

/** `host` has the files of prepareFiles(). */
export function writeImages(host: string, previous: ReleaseVersion): void {
  const layout = path.join(host, 'images');
  mkdirSync(layout);
  const layer = (name: string, lay: (prefix: string) => unknown): string => {
    const root = path.join(layout, name);
    mkdirSync(path.join(root, 'usr/local/bin'), { recursive: true });
    lay(path.join(root, 'usr/local'));
    execFileSync('tar', ['-cf', `${root}.tar`, '--mode=go+rX', '-C', root, 'usr']);
    rmSync(root, { recursive: true });
    return `${name}.tar`;
  };
  const digestOf = (file: string): string => {
    const bytes = readFileSync(path.join(layout, file));
    return `sha256:${createHash('sha256').update(bytes).digest('hex')}`;
  };
  const image = (tag: string, config: object, layers: readonly string[]): object => {
    const file = `${tag.replace(/\W/g, '-')}.json`;
    const rootfs = { type: 'layers', diff_ids: layers.map(digestOf) };
    writeFileSync(path.join(layout, file), JSON.stringify({ os: 'linux', architecture: 'amd64', config, rootfs }));
    return { Config: file, RepoTags: [tag], Layers: layers };
  };

  const present = layer('present', (prefix) =>
    execFileSync('tar', ['-xf', 'installed.tar', '-C', prefix], { cwd: host }),
  );
  // The frozen programs lie inside the present package, whose dependencies they use.
  const frozen = layer('frozen', (prefix) => {
    const home = 'lib/node_modules/quorate/previous';
    unpack('programs', previous, path.join(prefix, home));
    chmodSync(path.join(prefix, home, 'dist/programs/quorate.js'), 0o755);
    symlinkSync(`../${home}/dist/programs/quorate.js`, path.join(prefix, 'bin/quorate'));
  });
  const images = [
    image(`${REPOSITORY}:${QUORATE_VERSION}`, QUORATE, [present]),
    image(`${REPOSITORY}:${PREVIOUS_TAG}`, QUORATE, [present, frozen]),
    image('registry.example/sandbox:1', { ...COMMON, Entrypoint: ['/usr/bin/sleep', 'infinity'] }, [present]),
  ];
  writeFileSync(path.join(layout, 'manifest.json'), JSON.stringify(images));
  execFileSync('tar', ['-cf', `${layout}.tar`, '-C', layout, '.']);
}

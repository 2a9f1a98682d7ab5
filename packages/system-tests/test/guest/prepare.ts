/** The host's share of the work: the guest's image, and the files that the guest finds in /host. */
import { execFileSync, spawnSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { cpSync, existsSync, readFileSync, rmSync } from 'node:fs';
import path from 'node:path';
import { QUORATE_VERSION } from '@quorate/server/common/version';
import { Page } from '../common/example-cluster.js';
import { DEPLOY, ROOT } from '../deploy/tools.js';
import { SCRIPTS } from './steps.js';

const INSTALL =
  'apt-get install --no-install-recommends qemu-system-x86 qemu-utils mmdebstrap e2fsprogs debian-archive-keyring';

function need(...programs: readonly string[]): void {
  const missing = programs.filter((program) => spawnSync(program, ['--version']).error !== undefined);
  if (missing.length > 0) throw new Error(`The guest needs ${missing.join(', ')}. On Debian: ${INSTALL}`);
}

/** Returns the image's directory. The image is built once for each version of its script and of Node.js. */
export function prepareImage(): string {
  if (process.platform !== 'linux' || process.arch !== 'x64') throw new Error('The guest needs Linux on x64.');
  need('qemu-system-x86_64', 'qemu-img');
  const script = path.join(SCRIPTS, 'build-image.sh');
  const hash = createHash('sha256').update(readFileSync(script)).digest('hex').slice(0, 12);
  const image = path.join(ROOT, '.tools', 'guest', `${process.version}-${hash}`);
  if (existsSync(path.join(image, 'disk.raw'))) return image;
  if (process.getuid?.() !== 0) throw new Error("Only root can build the guest's image.");
  need('mmdebstrap', 'mkfs.ext4');
  // A build that was killed may have left the host's /dev mounted in its tree.
  execFileSync('rm', ['-rf', '--one-file-system', image]);
  execFileSync('bash', [script, image], { stdio: 'inherit' });
  return image;
}

export function prepareFiles(folder: string): void {
  const archive = `quorate-${QUORATE_VERSION}.tgz`;
  const run = (line: string): string => execFileSync('sh', ['-c', line], { cwd: folder, encoding: 'utf8' });
  cpSync(SCRIPTS, folder, { recursive: true });
  cpSync(path.join(ROOT, 'archives', archive), path.join(folder, archive));
  cpSync(path.join(ROOT, 'docs', 'operating', 'users.md'), path.join(folder, 'users.md'));

  // npm would take many minutes in the guest, so the host runs the manual's command, with another prefix.
  // That step also copies deploy/ out of the package.
  const install = new Page('deploying').commands('systemd', 1);
  if (!install.includes('--prefix /usr/local')) throw new Error('The manual no longer installs into /usr/local.');
  run(install.replaceAll('/usr/local', 'installed'));
  // The package has no Dockerfile, because the images are built in a clone.
  cpSync(path.join(DEPLOY, 'Dockerfile'), path.join(folder, 'deploy', 'Dockerfile'));
  // The host also does the work of the Dockerfile's build stage.
  const installer = path.join(ROOT, 'tools', 'dist', 'install-locked.js');
  execFileSync(process.execPath, [installer, archive, 'build-stage'], { cwd: folder });
  for (const name of ['installed', 'build-stage']) {
    run(`tar -cf ${name}.tar -C ${name} --exclude '*.map' --exclude '*.ts' --exclude '*.md' --exclude test .`);
    rmSync(path.join(folder, name), { recursive: true });
  }
}

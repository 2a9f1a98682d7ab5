/**
 * Provides the programs of the frozen releases and of this checkout, and switches members between them.
 *
 * The fixtures hold the minified bundles that tools/freeze writes. Third-party packages use their current versions.
 */
import { existsSync, mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import type { connect } from '@quorate/client';
import { ProcessCluster, type ProcessMember, SHORT_LIVED_NODE } from '@quorate/testkit';
import { type ReleaseVersion, unpack } from '@quorate/testkit/releases/frozen';

const ROOT = fileURLToPath(new URL('../../../../..', import.meta.url));
/** Path of the bundles within a release's directory. */
const BUNDLES = path.join('dist', 'programs');

export type Release = ReleaseVersion | 'present';

export class Programs {
  readonly #folder: string = mkdtempSync(path.join(tmpdir(), 'quorate-releases-'));

  /** Returns a release's directory, which is unpacked at its first use. */
  #folderOf(release: Release): string {
    if (release === 'present') return path.join(ROOT, 'packages', 'server');
    const folder = path.join(this.#folder, release);
    if (!existsSync(folder)) {
      unpack('programs', release, folder);
      symlinkSync(path.join(ROOT, 'node_modules'), path.join(folder, 'node_modules'), 'junction');
    }
    return folder;
  }

  /** Creates a cluster whose members start on the given releases. Each member runs from its own symlink. */
  async cluster(releases: readonly Release[], env: Readonly<Record<string, string>> = {}): Promise<ProcessCluster> {
    let seats = 0;
    const command = (): readonly string[] => {
      seats += 1;
      return [...SHORT_LIVED_NODE, path.join(this.#folder, `node${seats}`, BUNDLES, 'quorate.js'), 'serve'];
    };
    const cluster = await ProcessCluster.create({ size: releases.length, command, env });
    for (const [at, member] of cluster.members.entries()) this.use(member, releases[at] ?? 'present');
    return cluster;
  }

  /** Switches the member to the given release. The change takes effect when the member next starts. */
  use({ name }: ProcessMember, release: Release): void {
    const link = path.join(this.#folder, name);
    rmSync(link, { force: true });
    symlinkSync(this.#folderOf(release), link);
  }

  /** Returns the path of a release's command `quorate`. */
  programOf(release: Release): string {
    return path.join(this.#folderOf(release), BUNDLES, 'quorate.js');
  }

  /** Returns a release's connect(). Its stores lack the methods that came later. */
  async connectOf(release: ReleaseVersion): Promise<typeof connect> {
    const file = path.join(this.#folderOf(release), BUNDLES, 'client.js');
    return ((await import(pathToFileURL(file).href)) as { connect: typeof connect }).connect;
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/**
 * Provides the programs of several releases, and switches members between them.
 *
 * The fixtures hold the minified bundles of releases 0.1.0 (commit 50db4be) and 0.3.0 (commit d912524), with at least the files that
 * `quorate serve` loads. Each is gzipped JSON that maps a path to the file's text. Third-party packages use their current versions.
 */
import { mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath, pathToFileURL } from 'node:url';
import { gunzipSync } from 'node:zlib';
import type { connect } from '@quorate/client';
import { ProcessCluster, type ProcessMember, SHORT_LIVED_NODE } from '@quorate/testkit';

/** Root of the package. Tests run from dist, but fixtures are not copied there. */
const PACKAGE = fileURLToPath(new URL('../../..', import.meta.url));
const NODE_MODULES = path.join(PACKAGE, '..', '..', 'node_modules');
/** Path of the program within a release's directory. */
const PROGRAM = path.join('dist', 'programs', 'quorate.js');

export type Release = 'first' | 'previous' | 'present';

export class Programs {
  readonly #folder: string = mkdtempSync(path.join(tmpdir(), 'quorate-releases-'));
  readonly #releases: Readonly<Record<Release, string>>;

  constructor() {
    this.#releases = {
      first: this.#unpack('0.1.0'),
      previous: this.#unpack('0.3.0'),
      present: path.join(PACKAGE, '..', 'server'),
    };
  }

  #unpack(version: string): string {
    const folder = path.join(this.#folder, version);
    const fixture = path.join(PACKAGE, 'test', 'fixtures', `quorate-${version}.json.gz`);
    const files = JSON.parse(gunzipSync(readFileSync(fixture)).toString()) as Record<string, string>;
    for (const [name, text] of Object.entries(files)) {
      const file = path.join(folder, name);
      mkdirSync(path.dirname(file), { recursive: true });
      writeFileSync(file, text);
    }
    symlinkSync(NODE_MODULES, path.join(folder, 'node_modules'));
    return folder;
  }

  /** Creates a cluster whose members start on the given releases. Each member runs from its own symlink. */
  async cluster(releases: readonly Release[], env: Readonly<Record<string, string>> = {}): Promise<ProcessCluster> {
    let seats = 0;
    const command = (): readonly string[] => {
      seats += 1;
      return [...SHORT_LIVED_NODE, path.join(this.#folder, `node${seats}`, PROGRAM), 'serve'];
    };
    const cluster = await ProcessCluster.create({ size: releases.length, command, env });
    for (const [at, member] of cluster.members.entries()) this.use(member, releases[at] ?? 'present');
    return cluster;
  }

  /** Switches the member to the given release. The change takes effect when the member next starts. */
  use({ name }: ProcessMember, release: Release): void {
    const link = path.join(this.#folder, name);
    rmSync(link, { force: true });
    symlinkSync(this.#releases[release], link);
  }

  /** Returns connect() of release 0.3.0. Its stores lack the methods that came later. */
  async previousConnect(): Promise<typeof connect> {
    // The bundler has named the client's file, and the export.
    const file = path.join(this.#releases.previous, 'dist', 'programs', 'src-Ckf-dWn0.js');
    return ((await import(pathToFileURL(file).href)) as { readonly t: typeof connect }).t;
  }

  remove(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

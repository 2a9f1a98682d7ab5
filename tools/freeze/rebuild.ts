/**
 * Rebuilds the frozen programs of a release from its commit, so that nobody has to trust the minified code in the
 * repository.
 *
 *     node tools/dist/freeze/rebuild.js COMMIT
 *
 * Writes the result to archives/. The exit code is 1 if it differs from the frozen file.
 *
 * Run `make build` first. COMMIT is the one that `git log -1 FILE` shows for the frozen file.
 */
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { gunzipSync } from 'node:zlib';
import { frozenFile, frozenVersions, pack, type ReleaseVersion } from '@quorate/testkit/releases/frozen';
import { ROOT } from '../files.js';
import { programsOf } from './programs.js';

function git(...words: readonly string[]): string {
  return execFileSync('git', words, { cwd: ROOT, encoding: 'utf8', stdio: 'pipe' }).trim();
}

function build(commit: string): Buffer {
  const checkout = mkdtempSync(path.join(tmpdir(), 'quorate-rebuild-'));
  try {
    git('clone', '--shared', '--no-checkout', ROOT, checkout);
    git('-C', checkout, 'checkout', git('rev-parse', commit));
    execFileSync('make', ['build'], { cwd: checkout, stdio: 'inherit' });
    return pack('programs', programsOf(path.join(checkout, 'packages', 'server', 'dist', 'programs')));
  } finally {
    rmSync(checkout, { recursive: true, force: true });
  }
}

function rebuild(commit: string | undefined): void {
  if (commit === undefined) throw new Error('give the commit or the tag of a release: see tools/freeze/rebuild.ts');
  const { version } = JSON.parse(git('show', `${commit}:package.json`)) as { version: ReleaseVersion };
  const versions = frozenVersions('programs');
  if (!versions.includes(version)) {
    throw new Error(`${commit} has version ${version}, not one of ${versions.join(', ')}`);
  }

  const frozen = frozenFile('programs', version);
  const rebuilt = path.join(ROOT, 'archives', path.basename(frozen));
  mkdirSync(path.dirname(rebuilt), { recursive: true });
  writeFileSync(rebuilt, build(commit));

  // Versions of zlib compress differently, so only the contents can be compared.
  if (!gunzipSync(readFileSync(rebuilt)).equals(gunzipSync(readFileSync(frozen)))) {
    throw new Error(`${rebuilt} differs from ${frozen}`);
  }
  console.log(`${rebuilt} has the same contents as ${frozen}`);
}

try {
  rebuild(process.argv[2]);
} catch (error) {
  console.error((error as Error).message);
  process.exitCode = 1;
}

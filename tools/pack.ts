/**
 * Builds the npm package tarball and prints its path. An argument names the directory that assemble.ts was given.
 *
 * NPM_PACKAGE gives the package another name. The file keeps its name, by which the Dockerfile and the release find it.
 */
import { execFileSync, execSync } from 'node:child_process';
import {
  copyFileSync,
  cpSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { withoutDeadLinks } from './links.js';

const ROOT = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..');
const OUTPUT = path.resolve(process.argv[2] ?? ROOT);
/** Fields of package.json that are needed only for development in this repository. */
const OWN_FIELDS: readonly string[] = ['scripts', 'workspaces', 'devDependencies', 'devEngines', 'private'];

/** Public address of the repository, from the remote `origin`; undefined if there is none. */
function repository(): { readonly type: 'git'; readonly url: string } | undefined {
  try {
    const address = execFileSync('git', ['remote', 'get-url', 'origin'], {
      cwd: ROOT,
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const url = address.trim();
    // Never publish a local path, or an address with a password.
    return /^(?:https?|ssh):\/\/[^@]*$|^git@/.test(url) ? { type: 'git', url } : undefined;
  } catch {
    return undefined;
  }
}

/** An example that has run leaves a data directory, whose socket Node.js 20 refuses to copy. */
function isNotData(source: string): boolean {
  return !path.basename(source).startsWith('data');
}

/** The manual also links to sources, which the package lacks. Those links become text that names the file. */
function unlinkRepositoryFiles(root: string): void {
  const pages = readdirSync(root, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.md'));
  for (const page of pages) {
    const file = path.join(root, page);
    writeFileSync(file, withoutDeadLinks(page, readFileSync(file, 'utf8')));
  }
}

const folder = mkdtempSync(path.join(tmpdir(), 'quorate-package-'));
try {
  const manifest = JSON.parse(readFileSync(path.join(ROOT, 'package.json'), 'utf8')) as Record<string, unknown>;
  const kept = Object.fromEntries(Object.entries(manifest).filter(([field]) => !OWN_FIELDS.includes(field)));
  const source = repository();
  const name = process.env['NPM_PACKAGE'] || manifest['name'];
  const published = { ...(source === undefined ? {} : { repository: source }), ...kept, name };
  writeFileSync(path.join(folder, 'package.json'), `${JSON.stringify(published, undefined, 2)}\n`);
  for (const file of ['LICENSE', 'README.md', 'CHANGELOG.md', 'SECURITY.md']) {
    copyFileSync(path.join(ROOT, file), path.join(folder, file));
  }
  // package.json selects among these files, so that the internals, the Dockerfile and a user's own files stay out.
  for (const name of ['docs', 'deploy']) cpSync(path.join(ROOT, name), path.join(folder, name), { recursive: true });
  cpSync(path.join(ROOT, 'examples'), path.join(folder, 'examples'), { recursive: true, filter: isNotData });
  unlinkRepositoryFiles(folder);
  cpSync(path.join(OUTPUT, 'dist'), path.join(folder, 'dist'), { recursive: true });

  const archives = path.join(OUTPUT, 'archives');
  const archive = path.join(archives, `quorate-${String(manifest['version'])}.tgz`);
  mkdirSync(archives, { recursive: true });
  // npm is a batch file on Windows, which only a shell can start. The command names no path, because a shell would
  // split it at a space.
  const answer = execSync('npm pack --json', { cwd: folder, encoding: 'utf8' });
  for (const { filename } of Object.values(JSON.parse(answer) as Record<string, { readonly filename: string }>)) {
    copyFileSync(path.join(folder, filename), archive);
    process.stdout.write(`${archive}\n`);
  }
} finally {
  rmSync(folder, { recursive: true, force: true });
}

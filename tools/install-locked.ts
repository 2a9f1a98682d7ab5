/**
 * Installs the package's archive for deploy/Dockerfile, with the dependencies that the tests ran with.
 * `npm install ARCHIVE` would ignore the lockfile, and take the newest versions.
 */
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { copyDependencies } from './dependencies.js';

const [archive, home, ...rest] = process.argv.slice(2);
if (archive === undefined || home === undefined || rest.length > 0) {
  process.stderr.write('usage: node tools/dist/install-locked.js ARCHIVE DIRECTORY\n');
  process.exit(2);
}
mkdirSync(home, { recursive: true });
execFileSync('tar', ['-xzf', archive, '-C', home, '--strip-components=1']);
copyDependencies(home);
// npm makes the programs executable when it installs an archive, but tar does not.
const { bin } = JSON.parse(readFileSync(path.join(home, 'package.json'), 'utf8')) as { bin: Record<string, string> };
for (const program of Object.values(bin)) chmodSync(path.join(home, program), 0o755);

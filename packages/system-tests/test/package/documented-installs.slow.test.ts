/** Runs the install commands of the README and the manual with the oldest and the newest supported npm. */
import assert from 'node:assert/strict';
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { shareOf } from '@quorate/testkit';
import { ROOT } from '../deploy/tools.js';
import { packedArchive, run, runInstall } from './application.js';

/**
 * A build from git takes over a minute of CPU, so only the newer npm builds, and only in a full run. Otherwise npm
 * gets a repository that holds the finished package. installed.slow.test.ts always runs `prepare` in a fresh clone.
 */
const NPMS = [
  { version: '10.9.8', oldestNode: 20, builds: false },
  { version: '12.2.3', oldestNode: 22, builds: process.env['FEWER_ROUNDS'] !== 'true' },
] as const;
const SDK = '@aws-sdk/credential-provider-node';
const GIT_URL = 'git+https://…';
/** Settings that only save requests to the registry. */
const FEWER_REQUESTS = {
  npm_config_prefer_offline: 'true',
  npm_config_audit: 'false',
  npm_config_update_notifier: 'false',
};

/** Returns the page's `npm install` command that contains `part`, with `replacement` in that place. */
function documented(page: string, part: string, replacement = part): string {
  const commands = readFileSync(path.join(ROOT, page), 'utf8').match(/npm install [^`&\n]+/g);
  const command = commands?.find((one) => one.includes(part)) ?? assert.fail(`${page} has no install with ${part}`);
  return command.replace(part, replacement);
}

for (const npm of NPMS) {
  const { version, oldestNode, builds } = npm;
  const skip = Number.parseInt(process.versions.node, 10) < oldestNode && `it needs Node.js ${oldestNode}`;
  /** The two versions of npm take turns at the ways to install, so that every run tries each command. */
  const inTurn = (turn: number) => ({ skip: !shareOf(NPMS, turn).includes(npm) && 'the seed chose the other npm' });

  describe(`installation with npm ${version}`, { skip }, () => {
    let folder = '';
    let archive = '';
    const at = (...names: readonly string[]): string => path.join(folder, ...names);

    /** Runs a command line with this npm, in a subdirectory that it creates if necessary. */
    function shell(directory: string, line: string, runner = run): Promise<string> {
      mkdirSync(at(directory), { recursive: true });
      const PATH = `${at('npm', 'node_modules', '.bin')}${path.delimiter}${process.env['PATH']}`;
      return runner('sh', ['-c', line], at(directory), { ...FEWER_REQUESTS, PATH });
    }

    /** `exec` makes a timeout kill npm, and not only its shell. */
    const install = (directory: string, command: string) => shell(directory, `exec ${command}`, runInstall);

    async function assertWorks(project: string): Promise<void> {
      assert.match(await shell(project, 'node_modules/.bin/quorate --version'), /^\d+\.\d+\.\d+\n$/);
      cpSync(path.join(ROOT, 'examples', 'hello.mjs'), at(project, 'hello.mjs'));
      assert.equal(await shell(project, 'node hello.mjs'), 'hello\n');
      assert.ok(existsSync(at(project, 'node_modules', 'quorate', 'docs', 'operating', 'emergencies', 'README.md')));
    }

    /** Returns the path of a new repository with the archive's files. */
    async function commitArchive(): Promise<string> {
      const commit = 'git -c user.name=test -c user.email=test@example.com commit --quiet --no-gpg-sign -m package';
      await shell('repository', `tar -xzf "${archive}" --strip-components=1 && git init && git add -f . && ${commit}`);
      return at('repository');
    }

    before(async () => {
      folder = mkdtempSync(path.join(tmpdir(), 'quorate-installs-'));
      await install('npm', `npm install --prefix . npm@${version}`);
      assert.equal(await shell('npm', 'npm --version'), `${version}\n`);
      // Each npm makes its own archive, because the output of `npm pack` differs between versions.
      cpSync(path.join(await packedArchive(), '..', '..', 'dist'), at('clone', 'dist'), { recursive: true });
      archive = (await shell('clone', `node "${path.join(ROOT, 'tools', 'dist', 'pack.js')}" .`)).trim();
    });
    after(() => rmSync(folder, { recursive: true, force: true }));

    it('the package tarball can be installed from a clone of the repository', inTurn(0), async () => {
      await install('clone', documented('README.md', '../my-app'));
      await assertWorks('my-app');
    });

    it('the package tarball can be installed in a new project', inTurn(1), async () => {
      await shell('new', 'npm init -y');
      await install('new', documented('docs/start.md', 'PATH-OF-THE-ARCHIVE', `"${archive}"`));
      await assertWorks('new');
    });

    it('the package tarball and the AWS SDK can be installed globally for use with systemd', inTurn(2), async () => {
      for (const page of ['operating/deploying', 'reference/backup-storage']) {
        await install('clone/archives', documented(`docs/${page}.md`, '/usr/local', `"${at('global')}"`));
      }
      for (const name of ['quorate', 'quorate-etcd']) {
        assert.match(await shell('global', `bin/${name} --version`), /\d+\.\d+\.\d+/);
      }
      const load = `require('./lib/node_modules/quorate/dist/programs/import-optional.cjs')('${SDK}')`;
      writeFileSync(at('global', 'sdk.cjs'), `${load}.then((sdk) => console.log(typeof sdk.defaultProvider));`);
      assert.equal(await shell('global', 'node sdk.cjs'), 'function\n');
    });

    it('the package can be installed from a git URL', inTurn(3), async (t) => {
      assert.equal(documented('docs/start.md', GIT_URL), documented('README.md', GIT_URL));
      if (!existsSync(path.join(ROOT, '.git'))) return t.skip('this is not a git repository');
      const { href } = pathToFileURL(builds ? ROOT : await commitArchive());
      await shell('git', 'npm init -y');
      await (builds ? shell : install)('git', documented('README.md', GIT_URL, `"git+${href}"`));
      await assertWorks('git');
    });
  });
}

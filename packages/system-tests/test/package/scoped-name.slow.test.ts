/** Packs the package under a scoped name, as a release does, and installs it from a mock of that scope's registry. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { text } from 'node:stream/consumers';
import { after, before, describe, it } from 'node:test';
import { entryPoints, shareOf } from '@quorate/testkit';
import { ROOT } from '../deploy/tools.js';
import { packedArchive, run } from './application.js';

const NAME = '@example/quorate';
const INSTALLS = [
  { title: 'directly', argument: NAME, imported: NAME },
  { title: 'with an alias', argument: `quorate@npm:${NAME}`, imported: 'quorate' },
] as const;
/** Entry points that are no modules, or that need an optional peer dependency. */
const LEFT_OUT: ReadonlySet<string> = new Set(['./package.json', './socket.io', './express-session']);

let folder = '';
let archive = '';
let manifest: { readonly name: string; readonly version: string };

const registry = createServer(({ url, headers }, response) => {
  const { name, version } = manifest;
  const versions = { [version]: { ...manifest, dist: { tarball: `http://${headers.host}/archive.tgz` } } };
  const listing = JSON.stringify({ name, versions, 'dist-tags': { latest: version } });
  // A later run may get the same port, and must not find this build in npm's cache.
  response.setHeader('cache-control', 'no-store').end(url === '/archive.tgz' ? readFileSync(archive) : listing);
});

/** Returns a program that imports every entry point, and prints `hello`. */
function programFor(imported: string): string {
  const entries = entryPoints().filter((entry) => !LEFT_OUT.has(entry));
  return `${entries.map((entry) => `import '${imported}${entry.slice(1)}';`).join('\n')}
    import { open } from '${imported}';
    open({ dir: 'data' }).then(async (store) => {
      // @ts-expect-error A store has no such member.
      store.missing;
      await store.kv.put('greeting', 'hello');
      console.log(String((await store.kv.get('greeting'))?.value));
      await store.close();
    });`;
}

describe('the package under a scoped name', () => {
  before(async () => {
    folder = mkdtempSync(path.join(tmpdir(), 'quorate-scoped-'));
    cpSync(path.join(await packedArchive(), '..', '..', 'dist'), path.join(folder, 'dist'), { recursive: true });
    archive = (await run(process.execPath, ['tools/dist/pack.js', folder], ROOT, { NPM_PACKAGE: NAME })).trim();
    manifest = JSON.parse(await run('tar', ['-xzOf', archive, 'package/package.json'], folder)) as typeof manifest;
    assert.equal(manifest.name, NAME);
    await once(registry.listen(0, '127.0.0.1'), 'listening');
  });
  after(() => {
    registry.close();
    rmSync(folder, { recursive: true, force: true });
  });

  it("the Dockerfile's installer finds and installs the archive", async () => {
    assert.equal(path.basename(archive), `quorate-${manifest.version}.tgz`);
    const home = path.join(folder, 'image');
    await run(process.execPath, ['tools/dist/install-locked.js', archive, home], ROOT);
    assert.equal(await run('dist/programs/quorate.js', ['--version'], home), `${manifest.version}\n`);
  });

  for (const { title, argument, imported } of shareOf(INSTALLS)) {
    describe(`installed ${title}`, () => {
      let project = '';

      before(async () => {
        project = path.join(folder, title);
        mkdirSync(project);
        writeFileSync(path.join(project, 'package.json'), '{ "private": true }\n');
        const source = `--@example:registry=http://127.0.0.1:${(registry.address() as AddressInfo).port}`;
        await run(
          'npm',
          ['install', source, '--noproxy=127.0.0.1', '--prefer-offline', '--no-audit', argument],
          project,
        );
      });

      it('a typed program compiles, and runs with import and with require()', async () => {
        const files = ['program.mts', 'program.cts'];
        for (const file of files) writeFileSync(path.join(project, file), programFor(imported));
        const types = ['--types', 'node', '--typeRoots', path.join(ROOT, 'node_modules/@types')];
        await run(
          path.join(ROOT, 'node_modules/.bin/tsc'),
          ['--strict', '--module', 'nodenext', ...types, ...files],
          project,
        );

        for (const args of [['program.mjs'], ['program.cjs'], ['--no-experimental-require-module', 'program.cjs']]) {
          assert.equal(await run(process.execPath, args, project), 'hello\n', args.join(' '));
        }
      });

      it('both commands keep their names', async () => {
        for (const command of ['quorate', 'quorate-etcd']) {
          assert.match(await run(`node_modules/.bin/${command}`, ['--version'], project), /\d+\.\d+\.\d+/);
        }
      });

      it('the command that `quorate dev` suggests works outside the project', async (t) => {
        const server = spawn('node_modules/.bin/quorate', ['dev', '--port', '0'], { cwd: project });
        t.after(() => server.kill());
        const errors = text(server.stderr);
        let suggested = '';
        for await (suggested of createInterface(server.stdout)) {
          if (suggested.includes(' get greeting')) break;
        }
        if (suggested === '') assert.fail(`dev has exited: ${await errors}`);
        assert.match(suggested, /node_modules\/\.bin\/quorate'? get greeting/);

        await run('sh', ['-c', suggested.replace('get greeting', 'put greeting hello')], folder);
        assert.equal(await run('sh', ['-c', suggested], folder), 'hello\n');
      });
    });
  }
});

/** Tests the package in real applications: under Next.js, test runners, bundlers and other runtimes. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, test } from 'node:test';
import { QUORATE_VERSION } from '@quorate/server/common/version';
import { freePorts, ProcessCluster, shareOf, waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { serveCommand } from '../common/support.js';
import { installApplication, run } from './application.js';

/**
 * The builds of this run. In this order, the usual seed gets both formats from cheap bundlers. Webpack's minifier takes
 * longer than all other builds together, and Next.js's build is minified too.
 */
const BUILDS = shareOf([
  'Next.js',
  ['esbuild', 'cjs', 'minify'],
  ['webpack', 'cjs'],
  ['rolldown', 'cjs'],
  ['rolldown', 'esm', 'minify'],
  ['esbuild', 'esm'],
] as const);
const WITH_NEXT = { skip: !BUILDS.includes('Next.js') && 'the seed chose other builds' };

let cluster: ProcessCluster;
let withServer: NodeJS.ProcessEnv;
before(async () => {
  cluster = await ProcessCluster.start({ size: 1, command: serveCommand });
  withServer = { ENDPOINT: cluster.addresses()[0] };
});
after(() => cluster.stop());

test('a production build of Next.js serves requests from an embedded store', WITH_NEXT, async (t) => {
  const application = await installApplication(t, 'next');
  if (application === undefined) return;
  const next = 'node_modules/next/dist/bin/next';
  const quiet = { NEXT_TELEMETRY_DISABLED: '1' };
  assert.doesNotMatch(await application.node([next, 'build'], quiet), /warning/i);

  const [port = 0] = await freePorts(1);
  const server = spawn(process.execPath, [next, 'start', '--hostname', '127.0.0.1', '--port', String(port)], {
    cwd: application.folder,
    env: { ...process.env, ...quiet, DATA_DIR: path.join(application.folder, 'data') },
    stdio: ['ignore', 'ignore', 'inherit'],
  });
  const ended = once(server, 'exit');
  try {
    const visit = async (): Promise<Response> => await fetch(`http://127.0.0.1:${port}/visits`, { method: 'POST' });
    assert.equal(await (await waitUntil(visit, 'Next.js listens')).text(), '1');
    assert.equal(await (await visit()).text(), '2');
    assert.match(await (await fetch(`http://127.0.0.1:${port}/`)).text(), /<p>2 visits, invalid<\/p>/);
  } finally {
    server.kill('SIGKILL');
    await ended;
  }
});

test("every kind of store works under Jest's default configuration", async (t) => {
  const application = await installApplication(t, 'jest');
  if (application === undefined) return;
  const report = await application.node(['node_modules/jest/bin/jest.js', '--json'], {
    ...withServer,
    TMPDIR: application.folder,
  });
  assert.equal((JSON.parse(report) as { numPassedTests: number }).numPassedTests, 15);
});

test('testStore() works under the fake timers of Vitest, Sinon and node:test', async (t) => {
  const application = await installApplication(t, 'fake-timers');
  if (application === undefined) return;
  assert.match(await application.node(['node_modules/vitest/vitest.mjs', 'run']), /Tests +1 passed/);
  for (const file of ['sinon.js', 'node-test.js']) assert.equal(await application.node([file]), 'passed\n', file);
});

test('the Keyv adapter passes the official Keyv 5 test suite', async (t) => {
  const application = await installApplication(t, 'keyv');
  if (application === undefined) return;
  const patient = ['--testTimeout=60000', '--hookTimeout=60000'];
  assert.match(await application.node(['node_modules/vitest/vitest.mjs', 'run', ...patient]), /Tests +\d\d passed/);
});

test('the Keyv adapter works with Keyv 6, even if Keyv 5 is also installed', async (t) => {
  const application = await installApplication(t, 'keyv-6');
  if (application === undefined) return;
  assert.match(await application.node(['--test-reporter=tap', 'suite.js']), /^# pass 12$/m);
});

const TOUR = `${QUORATE_VERSION}\n${'cached worked scheduled\n'.repeat(3)}`;

test('an application that uses the package works with bundlers and alternative runtimes', async (t) => {
  const application = await installApplication(t, 'bundlers');
  if (application === undefined) return;
  for (const [bundler, format, ...mode] of BUILDS.filter((build) => build !== 'Next.js')) {
    await t.test(
      `the application runs without node_modules when bundled with ${[bundler, format, ...mode].join(' ')}`,
      async (build) => {
        const folder = mkdtempSync(path.join(tmpdir(), 'quorate-bundle-'));
        build.after(() => rmSync(folder, { recursive: true, force: true }));
        assert.equal(await application.node(['bundle.mjs', bundler, format, folder, ...mode]), '', 'warnings');
        assert.equal(
          await run(process.execPath, [format === 'esm' ? 'tour.mjs' : 'tour.cjs'], folder, withServer),
          TOUR,
        );
      },
    );
  }
  for (const [runtime, ...args] of [['deno', 'run', '--allow-all'], ['bun']] as const) {
    await t.test(`the application runs on ${runtime}`, { skip: skipWithout(runtime) }, async () => {
      const env = { ...withServer, DENO_NO_UPDATE_CHECK: '1', DO_NOT_TRACK: '1' };
      assert.equal(await run(runtime, [...args, 'tour.mjs'], application.folder, env), TOUR);
    });
  }
});

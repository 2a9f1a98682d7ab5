/** Upgrades the pods of the previous release's chart and programs, while clients write. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { SHORT_LIVED_NODE, shareOf } from '@quorate/testkit';
import { previousRelease, unpack } from '@quorate/testkit/releases/frozen';
import { Programs } from '../common/programs.js';
import { expectStatus, underLoad, writesGoOn } from '../common/support.js';
import { callerWith } from './callers.js';
import { withRelease } from './installed.js';
import { ON_LINUX } from './places.js';
import { Pods } from './pods.js';
import { Release, VALUES } from './release.js';
import { CHART, toolFor } from './tools.js';

const OLD_IMAGE = ['--set', 'image.tag=previous'];
const RELEASES = {
  'a release with users': { before: ['--set', 'auth.enabled=true'], after: ['--set', 'auth.enabled=true'] },
  'an open release': { before: [], after: VALUES.plain },
};

for (const [name, { before, after }] of shareOf(Object.entries(RELEASES))) {
  test(`${name} gets the new chart, and then the new image, one pod at a time`, ON_LINUX, async (t) => {
    const helm = toolFor(t, 'helm');
    if (helm === undefined) return;
    const [release, programs] = [await Release.open(helm), new Programs()];
    const oldChart = mkdtempSync(path.join(tmpdir(), 'quorate-chart-'));
    unpack('chart', previousRelease(), oldChart);
    release.chart = oldChart;
    await release.install(...before, ...OLD_IMAGE);
    const entrypoints = { 'quorate:previous': [...SHORT_LIVED_NODE, programs.programOf(previousRelease())] };
    const pods = await Pods.start(release, {}, entrypoints);
    t.after(async () => {
      await pods.stop();
      release.close();
      programs.remove();
      rmSync(oldChart, { recursive: true });
    });
    await pods.settle();

    release.chart = CHART;
    await underLoad(
      pods.cluster,
      async (workload) => {
        // The page's name restarts the old image, which then reads the new ConfigMap.
        for (const image of [[...OLD_IMAGE, '--set', 'ui.name=restarted'], []]) {
          await release.install(...after, ...image);
          await pods.follow();
          await pods.settle();
          await writesGoOn(pods.cluster, workload);
        }
      },
      { call: pods.caller, thinkMs: 100 },
    );
  });
}

test("an open release gets a join token and users by the steps of the chart's README", ON_LINUX, (t) =>
  withRelease(t, VALUES.plain, async ({ release, pods, upgrade }) => {
    const token = ['--set', 'auth.joinToken=the-token-of-all-members'];
    await upgrade(...token, '--set', 'extraEnvVars[0].name=QUORATE_JOIN_TOKEN_PROOF,extraEnvVars[0].value=optional');
    await release.install(...token, '--set', 'auth.enabled=true');
    await pods.follow();

    const read = { address: pods.cluster.member('quorate-0').address, method: 'GET', path: '/key/a' } as const;
    expectStatus(await callerWith({})(read), 401);
    expectStatus(await callerWith({ rootPassword: release.secret('quorate-auth')['root-password'] })(read), 404);
  }),
);

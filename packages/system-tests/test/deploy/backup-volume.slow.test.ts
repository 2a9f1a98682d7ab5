/** Runs the chart's backup script on a volume of 1 MiB, in a mount namespace of its own. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import type { ProcessCluster } from '@quorate/testkit';
import { expectStatus, startCluster } from '../common/support.js';
import { Network, Place } from './places.js';
import { CHART } from './tools.js';

const mayMount = spawnSync('unshare', ['-rm', 'mount', '-t', 'tmpfs', 'none', '/mnt']).status === 0;
const [FIRST, SECOND, THIRD] = ['01', '02', '03'].map((day) => `quorate-2026-01-${day}T00-00-00.db`) as [
  string,
  string,
  string,
];
const NEW = 'a new backup';

describe('backup job on a small volume', {
  skip: !mayMount && 'needs a mount namespace',
}, () => {
  let cluster: ProcessCluster;
  let place: Place;
  before(async () => {
    cluster = await startCluster({ size: 1 });
    const body = { key: 'YQ==', value: Buffer.alloc(400 * 1024, 'x').toString('base64') };
    expectStatus(await cluster.member('node1').call({ method: 'POST', path: '/v3/kv/put', body }), 200);
    const folder = path.join(cluster.folder, 'job');
    mkdirSync(folder);
    place = new Place(new Network(folder), 'backup', { '/backup': path.join(folder, 'volume') }, {});
  });
  after(() => cluster?.stop());

  /**
   * Runs the job on a volume that has files of these sizes in KiB. Returns its exit code, followed by the remaining
   * files.
   */
  async function job(
    sizes: Readonly<Record<string, number>>,
    endpoint = cluster.addresses().join(),
    ...flags: readonly string[]
  ): Promise<string[]> {
    const fill = Object.entries(sizes).map(([file, size]) => `head -c ${size}K /dev/zero > ${file}`);
    const steps = ['mount -t tmpfs -o size=1m none "$0"', 'cd "$0"', ...fill];
    const script = `${steps.join(' && ')} && { QUORATE_ENDPOINTS=${endpoint} "$@" >&2; echo $?; LC_ALL=C ls -A; }`;
    const backup = [process.execPath, path.join(CHART, 'files', 'backup.mjs'), '/backup', '28', ...flags];
    const [code = '', ...files] = (await place.run(['unshare', '-rm', 'sh', '-c', script, '/backup', ...backup]))
      .trim()
      .split('\n');
    return [code, ...files.map((file) => (file in sizes ? file : NEW))];
  }

  it('the oldest backup is deleted when the volume is full', async () => {
    assert.deepEqual(await job({ [FIRST]: 410, [SECOND]: 410 }), ['0', SECOND, NEW]);
  });

  it('partial files and old backups are deleted until the new backup fits', async () => {
    const sizes = { [FIRST]: 300, [SECOND]: 300, [THIRD]: 100, [`.${THIRD}.7.part`]: 100 };
    assert.deepEqual(await job(sizes), ['0', SECOND, THIRD, NEW]);
  });

  it('--first skips the backup if the volume already contains a backup', async () => {
    assert.deepEqual(await job({}, undefined, '--first'), ['0', NEW]);
    assert.deepEqual(await job({ [FIRST]: 100 }, undefined, '--first'), ['0', FIRST]);
  });

  it('the job fails rather than deleting the most recent backup to make room', async () => {
    assert.deepEqual(await job({ [FIRST]: 100, [SECOND]: 800 }), ['1', SECOND]);
  });

  it('no files are deleted when the job fails for a reason other than a full volume', async () => {
    assert.deepEqual(await job({ [FIRST]: 100, [SECOND]: 100 }, 'localhost:none'), ['1', FIRST, SECOND]);
  });
});

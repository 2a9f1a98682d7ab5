/** A continuous backup that the program of 0.7.0 began goes on after an upgrade, and after a rollback. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { pathToFileURL } from 'node:url';
import { openArchive, readCatalog, rebuild, recordLatestRestore } from '@quorate/backup';
import { connect } from '@quorate/client';
import type { ProcessMember } from '@quorate/testkit';
import { Programs } from '../processes/programs.js';

it('a continuous backup started on 0.7.0 can be restored to points before and after an upgrade', async (t) => {
  const programs = new Programs();
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-backup-0.7.0-'));
  const url = pathToFileURL(dir).href;
  const cluster = await programs.cluster(['0.7.0'], {
    QUORATE_BACKUP_URL: url,
    QUORATE_BACKUP_KEY_FILE: 'none',
    QUORATE_CLUSTER_VERSION_MAX: '7',
  });
  t.after(async () => {
    await cluster.stop();
    programs.remove();
    rmSync(dir, { recursive: true });
  });
  const [member] = cluster.members as [ProcessMember];
  const archive = await openArchive({ url });
  const moments: { readonly revision: number; readonly timeMs: number }[] = [];
  for (const program of ['0.7.0', 'present', '0.7.0'] as const) {
    programs.use(member, program);
    member.start();
    await member.waitReady();
    await cluster.waitFor(async () => (await member.status())?.backup?.state === 'ok', `${program} uploads`);
    const store = await connect({ endpoints: [`http://${member.address}`] });
    const { revision } = await store.kv.put(`step/${moments.length}`, program);
    await store.close();
    const timeMs = 1_000 * Math.ceil((Date.now() + 1) / 1_000);
    moments.push({ revision, timeMs });
    await cluster.waitFor(async () => Date.now() > timeMs, 'the next second');
    await member.kill('SIGTERM');
    // Release 0.7.0 does not know this form of the note, and must pass over it.
    assert.deepEqual(await recordLatestRestore(archive, await rebuild(archive, { kind: 'latest' }), 1), []);
  }
  const { timelines } = await readCatalog(archive);
  assert.deepEqual(
    timelines.map(({ gaps, forks, problems }) => [gaps, forks, problems]),
    [[[], [], []]],
  );
  for (const [at, { revision, timeMs }] of moments.entries()) {
    for (const target of [
      { kind: 'revision', revision },
      { kind: 'time', timeMs },
    ] as const) {
      const { store } = (await rebuild(archive, target)).state;
      assert.deepEqual([store.revision, store.keyCount], [revision, at + 1]);
    }
  }
});

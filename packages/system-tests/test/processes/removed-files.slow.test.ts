/** A cleanup removes the files of all members while they run. The members are then killed. */
import assert from 'node:assert/strict';
import { readdirSync, rmSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { quorate } from '@quorate/testkit/servers/command-line';
import { bringAllBack, startCluster, underLoad } from './support.js';

const CLEANUPS: Record<string, (dir: string) => void> = {
  logs: (dir) => readdirSync(path.join(dir, 'wal')).forEach((name) => rmSync(path.join(dir, 'wal', name))),
  directories: (dir) => rmSync(dir, { recursive: true, maxRetries: 3 }),
};

for (const size of [1, 3]) {
  for (const [what, clean] of Object.entries(CLEANUPS)) {
    test(`a cluster of ${size} reports the removal of its ${what}, and loses no write`, async (t) => {
      const cluster = await startCluster({ size });
      t.after(() => cluster.stop());
      await underLoad(cluster, async () => {
        const begunMs = performance.now();
        for (const { name } of cluster.members) clean(path.join(cluster.folder, name));
        for (const member of cluster.members) {
          await member.waitLog(/file-replaced.*wal\/\d+\.log/);
          const isWhole = async () => (await member.status())?.fileDamage?.isReplaced === true;
          await cluster.waitFor(isWhole, `${member.name} has replaced every file`);
        }
        t.diagnostic(`replaced after ${Math.round(performance.now() - begunMs)} ms`);
        const { code, out } = await quorate(['status', '--strict', '-e', cluster.addresses().join()]);
        assert.equal(code, 1);
        assert.equal(out.match(/lost a file .*another program has removed.*has written its data again/g)?.length, size);
        await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
        await bringAllBack(cluster);
      });
    });
  }
}

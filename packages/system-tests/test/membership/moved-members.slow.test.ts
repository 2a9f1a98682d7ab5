/** Tests a cluster whose members all restart with new addresses. */
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { it } from 'node:test';
import { freePorts, type ProcessCluster } from '@quorate/testkit';
import { startCluster } from '../common/support.js';

/** Assigns each member a new peer port, which takes effect at its next start. */
async function move({ folder, members }: ProcessCluster): Promise<void> {
  const ports = await freePorts(members.length);
  for (const [position, { name }] of members.entries()) {
    const file = path.join(folder, `${name}.env`);
    const settings = readFileSync(file, 'utf8');
    writeFileSync(file, settings.replace(/(SERVICE_RAFT_ADDR="127\.0\.0\.1:)\d+/, `$1${ports[position] ?? 0}`));
  }
}

it('three members reconnect after all their addresses change', async () => {
  const cluster = await startCluster({ size: 3 });
  try {
    await Promise.all(cluster.members.map((member) => member.kill('SIGTERM')));
    await move(cluster);
    for (const member of cluster.members) member.start();
    await cluster.waitReady();
  } finally {
    await cluster.stop();
  }
});

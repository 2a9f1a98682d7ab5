/**
 * Tests that this release and the previous one respect each other's lock on a data directory. Each system has its own
 * kind of lock.
 */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { freePorts } from '@quorate/testkit';
import { previousRelease, unpack } from '@quorate/testkit/releases/frozen';
import { NodeProcess } from '../common/node-process.js';

// The old release finds its dependencies within the checkout. A link to them would not do, because Wine cannot make
// one.
const old = mkdtempSync(fileURLToPath(new URL('previous-', import.meta.url)));
const data = mkdtempSync(path.join(tmpdir(), 'quorate-held-'));
after(() => {
  for (const folder of [old, data]) rmSync(folder, { recursive: true, maxRetries: 5 });
});
unpack('programs', previousRelease(), old);

const OLD = path.join(old, 'dist', 'programs', 'quorate.js');
const PRESENT = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));
const SYSTEMS: Readonly<Record<string, readonly string[]>> = {
  'on this system': [],
  ...(process.platform === 'linux' && {
    'on simulated macOS': [`--import=${import.meta.resolve('@quorate/testkit/systems/as-macos')}`],
  }),
};

for (const [system, flags] of Object.entries(SYSTEMS)) {
  test(`old and new releases respect each other's data directory lock ${system}`, async (t) => {
    const [clientPort, otherPort, peerPort] = await freePorts(3);
    const env = {
      ...process.env,
      SERVICE_RAFT_NODE_ID: 'one',
      SERVICE_RAFT_LEADER: 'true',
      SERVICE_RAFT_ADDR: `127.0.0.1:${peerPort}`,
      SERVICE_RAFT_STORE_DIR: path.join(data, system),
    };
    const serve = (program: string, port = clientPort): NodeProcess =>
      new NodeProcess(t, [...flags, program, 'serve', '--listen', `127.0.0.1:${port}`], { env, cwd: data });
    for (const [holding, refused] of [
      [OLD, PRESENT],
      [PRESENT, OLD],
    ] as const) {
      const holder = serve(holding);
      await holder.prints(/\bready\b/);
      assert.doesNotMatch(holder.output, /did not close it/);
      const other = serve(refused, otherPort);
      await other.prints(new RegExp(`in use by the process with pid ${holder.child.pid}\\b`));
      assert.equal(await other.ended, 1);
      await holder.kill();
    }
    const last = serve(OLD);
    await last.prints(/\bready\b/);
    if (process.platform === 'linux' && flags.length === 0) return;
    // Where the lock is a plain file, its deletion must not let a second process in.
    await last.kill();
    await serve(PRESENT).prints(/\bready\b/);
    const dir = env.SERVICE_RAFT_STORE_DIR;
    for (const name of readdirSync(dir)) if (name.endsWith('.held')) rmSync(path.join(dir, name));
    await serve(PRESENT, otherPort).prints(/cannot be used.*in use/);
  });
}

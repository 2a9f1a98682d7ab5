/** Tests that processes started under a lock end when the lock is lost, and that imported keys still expire on time. */
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';
import { connect } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import { WITHOUT_PROC, WITHOUT_SHELL } from '@quorate/testkit/common/capabilities';
import { testModes } from '@quorate/testkit/servers/modes';
import { runEtcd } from '@quorate/testkit/servers/server';

const BIN = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));

function isRunning(pid: number): boolean {
  try {
    if (WITHOUT_PROC) return !String(execFileSync('/bin/ps', ['-o', 'stat=', '-p', String(pid)])).startsWith('Z');
    return !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ');
  } catch {
    return false;
  }
}

for (const [command, cause, code] of [
  ['elect', 'SIGTERM', 143],
  ['lock', 'SIGQUIT', 143],
  ['lock', 'a lost lock', 1],
  ['lock', 'a normal exit', 0],
] as const) {
  testModes(
    `quorate ${command} ${code === 0 ? 'does not terminate' : 'terminates'} the command's child processes after ${cause}`,
    async (t, { env, quorate, runEtcd }) => {
      const { address } = await runEtcd(t);
      const script =
        'orphan=$(sleep 100 >/dev/null & echo $!); sleep 100 & echo $QUORATE_LOCK_KEY $orphan $!; read line';
      const holder = spawn(process.execPath, [BIN, command, '-e', address, 'job', '--', 'sh', '-c', script], {
        env: { ...process.env, ...env },
      });
      const exited = once(holder, 'exit');
      const [key = '', ...pids] = String(await once(holder.stdout, 'data')).split(' ');
      if (cause === 'SIGTERM' || cause === 'SIGQUIT') holder.kill(cause);
      else if (cause === 'a lost lock') await quorate(['del', key, '-e', address]);
      else holder.stdin.write('\n');
      const [exitCode] = await exited;
      const left = pids.map(Number).filter(isRunning);
      for (const pid of left) process.kill(pid);
      assert.deepEqual([exitCode, left.length], [code, code === 0 ? 2 : 0]);
    },
    { skip: WITHOUT_SHELL },
  );
}

for (const [system, flags] of Object.entries({
  'on this system': [],
  ...(process.platform === 'linux' && {
    'on simulated macOS': [`--import=${import.meta.resolve('@quorate/testkit/systems/as-macos')}`],
  }),
})) {
  test(`the command and its descendants end after SIGKILL of quorate lock, ${system}`, {
    skip: WITHOUT_SHELL,
  }, async (t) => {
    const { address } = await runEtcd(t);
    // The orphan is found by its environment, and the child without an environment by its parent.
    const script = 'orphan=$(sleep 100 >/dev/null & echo $!); env -i sleep 100 & echo $$ $orphan $!; wait';
    const holder = spawn(process.execPath, [...flags, BIN, 'lock', '-e', address, 'job', '--', 'sh', '-c', script]);
    const pids = String(await once(holder.stdout, 'data'))
      .split(' ')
      .map(Number);
    t.after(() => {
      for (const pid of pids.filter(isRunning)) process.kill(pid, 'SIGKILL');
    });

    holder.kill('SIGKILL');
    await waitUntil(() => !pids.some(isRunning), 'the processes end');
  });
}

testModes('export and import preserve leases and their remaining TTL', async (t, mode) => {
  const { quorate, runEtcd } = mode;
  const load = (address: string, lines: string) =>
    quorate(['import', '-e', address], {}, { input: () => Readable.from([Buffer.from(lines)]) });
  const [from, to] = [await runEtcd(t), await runEtcd(t)];
  const [source, target] = [
    await connect(mode.clientOptions([from.address])),
    await connect(mode.clientOptions([to.address])),
  ];
  try {
    await source.kv.put('plain', '');
    await source.kv.put('session', '', { ttlMs: 900_000 });
    await source.kv.put('twin/a', '', { ttlMs: 900_000 });
    await source.kv.put('twin/b', '', { lease: (await source.kv.get('twin/a'))?.lease ?? 0n });
    await source.lock('job', { ttlMs: 900_000 });
    const { out } = await quorate(['export', '-e', from.address]);
    // A lease that is one key's own is not granted again, because granted leases are limited to a million.
    assert.deepEqual(out.match(/"key":"[a-z]+(?=.*"lease")/g), ['"key":"job', '"key":"twin', '"key":"twin']);
    for (const [{ address }, store] of [
      [to, target],
      [from, source],
    ] as const) {
      assert.equal((await load(address, out)).out, 'imported 5 keys\n');
      const twins = await store.kv.range({ prefix: 'twin/' });
      assert.equal(new Set(twins.keyValues.map(({ lease }) => lease)).size, 1);
      assert.equal((await store.kv.get('plain'))?.lease, 0n);
      const { remainingSeconds } = await store.leases.timeToLive((await store.kv.get('session'))?.lease ?? 0n);
      assert.ok(remainingSeconds > 600 && remainingSeconds <= 900);
      await assert.rejects(store.lock('job', { waitMs: 0 }), { kind: 'conflict' });
    }
    for (const wrong of ['"ttlMs":0', '"ttlMs":"5"', '"lease":"5"', '"ttlMs":5,"lease":"x"']) {
      assert.match((await load(to.address, `{"key":"a","value":"",${wrong}}`)).err, /line 1 /);
    }
  } finally {
    await Promise.all([source.close(), target.close()]);
  }
});

/** Tests that an export or an import which fails half-way cannot pass for a success, or for no change. */
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { test } from 'node:test';
import { freePorts, ProcessCluster, waitUntil } from '@quorate/testkit';
import { shortLived } from '@quorate/testkit/processes/programs';
import { quorate } from '@quorate/testkit/servers/command-line';
import { runEtcd } from '@quorate/testkit/servers/server';

function lines(prefix: string, count: number, value: string): Buffer {
  const all = Array.from({ length: count }, (_, n) => `${JSON.stringify({ key: `${prefix}${n}`, value })}\n`);
  return Buffer.from(all.join(''));
}

test('an import refuses the output of an export that has failed', async (t) => {
  const { address } = await runEtcd(t);
  const load = (input: Buffer) => quorate(['import', '-e', address], {}, { input: () => Readable.from([input]) });
  await load(lines('k/', 4000, 'v'.repeat(2000)));

  let output = '';
  const outBytes = async (bytes: Uint8Array): Promise<void> => {
    if (output === '') {
      await quorate(['put', 'other', 'write', '-e', address]);
      await quorate(['compact', '-e', address]);
    }
    output += Buffer.from(bytes).toString();
  };
  const exported = await quorate(['export', 'k/', '-e', address], {}, { outBytes });
  assert.equal(exported.code, 1);
  assert.match(output, /^\{"key"/);

  const { code, err } = await load(Buffer.from(output + exported.out));
  assert.match(err, /says that the export has failed/);
  assert.equal(code, 1);
});

test('an export that fails before its first key prints nothing', async () => {
  const stoppedServer = ['-e', `127.0.0.1:${(await freePorts(1))[0]}`, '--timeout', '1s'];
  for (const source of [['--offline', 'mistyped.db'], stoppedServer]) {
    const { code, out } = await quorate(['export', ...source]);
    assert.notEqual(code, 0);
    assert.equal(out, '');
  }
});

test('an import that loses its server after some keys does not claim that nothing was changed', async (t) => {
  const cluster = await ProcessCluster.start({ size: 1, command: () => [...shortLived('quorate'), 'serve'] });
  t.after(() => cluster.stop());
  const endpoint = ['-e', cluster.addresses().join(), '--timeout', '2s'];
  async function* input(): AsyncGenerator<Buffer> {
    yield lines('a', 100, 'v');
    await waitUntil(async () => (await quorate(['get', 'a0', ...endpoint])).code === 0, 'the first keys are stored');
    await cluster.members[0]?.kill('SIGTERM');
    yield lines('b', 1, 'v');
  }

  const { code, err } = await quorate(['import', ...endpoint], {}, { input });
  assert.match(err, /a part of the keys may have been imported/);
  assert.equal(code, 5);
  assert.equal((await quorate(['import', ...endpoint], {}, { input })).code, 4);
});

/** Tests the memory that the audit log keeps for open watches. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { bytes, runEtcd, WatchCall } from '@quorate/testkit/servers/server';

setFlagsFromString('--expose-gc');
const collect = runInNewContext('gc') as () => void;

const WATCHES = 100;

test('an audited watch does not retain pooled Buffer memory', async (t) => {
  const watching = new WatchCall(await runEtcd(t, { isAudited: true }));
  const blocks: WeakRef<object>[] = [];
  for (let at = 0; at < WATCHES; at++) {
    // Other requests use up the pool's block between two watches.
    const { buffer } = Buffer.allocUnsafe(1);
    while (Buffer.allocUnsafe(1024).buffer === buffer);
    blocks.push(new WeakRef(buffer));

    watching.create({ key: bytes(`key-${at}`) });
    await watching.next();
  }

  collect();
  const kept = blocks.filter((block) => block.deref() !== undefined).length;
  assert.ok(kept < WATCHES / 10, `${WATCHES} watches keep ${kept} blocks`);
});

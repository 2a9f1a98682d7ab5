/**
 * Follows docs/operating/emergencies/lost-majority.md with the last of three members, before and after a restart of
 * that member.
 */

import assert from 'node:assert/strict';
import path from 'node:path';
import { describe, test } from 'node:test';
import { Client } from '@quorate/client';
import { waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import type { CliResult } from '@quorate/testkit/servers/command-line';
import { PROCESS_MODES } from '@quorate/testkit/servers/modes';

const KEYS = 10;

const keysOf = ({ out }: CliResult): number => (JSON.parse(out) as { readonly keys: number }).keys;

describe('backups after quorum loss', { concurrency: true }, () => {
  for (const mode of PROCESS_MODES) {
    test(`"snapshot save --stale" backs up the surviving member (${mode.name})`, async (t) => {
      const servers = await mode.startServers({ members: 3 });
      t.after(() => servers.stop());
      const endpoint = servers.endpoints[2] ?? '';
      const run = (...argv: readonly string[]): Promise<CliResult> => mode.quorate([...argv, '-e', endpoint]);
      const save = (...flags: readonly string[]): Promise<CliResult> =>
        run('snapshot', 'save', path.join(servers.folder, 'backup.db'), '--overwrite', '--json', ...flags);
      let status: CliResult | undefined;
      const isNamed = (): Promise<unknown> =>
        waitUntil(async () => (status = await run('status')).out.includes('keep m2:'), 'status names the survivor', {
          evidence: () => JSON.stringify(status),
        });
      const client = new Client(mode.clientOptions([endpoint]));
      for (let n = 0; n < KEYS; n += 1) await storeOf(client).kv.put(`k${n}`, 'x');
      await client.close();
      assert.equal(keysOf(await save()), KEYS);

      await Promise.all([servers.kill(0), servers.kill(1)]);
      await isNamed();
      const [refused, stale] = [await save('--timeout', '1s'), await save('--stale')];
      assert.deepEqual([refused.code, stale.code], [4, 0], refused.err + stale.err);
      assert.equal(keysOf(stale), KEYS);

      await servers.kill(2);
      servers.run(2);
      await isNamed();
      const restarted = await save('--stale');
      assert.equal(restarted.code, 0, restarted.err);
      if (keysOf(restarted) < KEYS) {
        assert.match(restarted.err, /warning: the backup is missing the last \d+ entr(?:y|ies) .* --force-new-cluster/);
      }
      if (mode.login !== 'password') return;
      const wrong = await save('--stale', '--user', 'root:wrong', '--timeout', '1s');
      assert.match(wrong.err, /saving a backup without a leader requires the root password|authentication failed/);
    });
  }
});

/** Tests that open() refuses a peer port that strangers could use. No test here gets as far as listening. */
import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, test } from 'node:test';
import { type ClusterOptions, open } from '../../src/index.js';

const folder = mkdtempSync(path.join(tmpdir(), 'quorate-open-peer-port-'));
after(() => rmSync(folder, { recursive: true }));

const listen = '192.0.2.1:21001';
const tls = { certFile: 'a.crt', keyFile: 'a.key' };
const auth = { rootPassword: 'a good password' };

test('open() refuses an open peer port before it creates the directory', async () => {
  const dir = path.join(folder, 'never');
  const ways: readonly Omit<ClusterOptions, 'dir'>[] = [
    { peer: { listen } },
    { peer: { listen: 'localhost:0', alsoListen: [listen] } },
    { peer: { listen }, cluster: [listen] },
    { peer: { listen }, tls },
    { peer: { listen }, tls: { ...tls, caFile: 'ca.crt', plain: 'allowed' } },
    { peer: { listen }, tls: { ...tls, caFile: 'ca.crt', requireCertificate: false } },
  ];
  for (const way of ways) {
    const message = /peer port 192\.0\.2\.1:21001.*peer\.token.*peer\.trustedNetwork/;
    await assert.rejects(open({ dir, ...way }), { code: 'invalid-argument', message });
  }
  await assert.rejects(open({ dir, auth, peer: { listen, trustedNetwork: true } }), /peer\.token.*tls\.caFile$/);
  assert.equal(existsSync(dir), false);
});

test('a trusted network does not open the peer port of a store that already has users', async () => {
  const dir = path.join(folder, 'users');
  await (await open({ dir, auth })).close();
  await assert.rejects(open({ dir, peer: { listen, trustedNetwork: true } }), /bypass authentication.*peer\.token/);
  await assert.rejects(open({ dir, peer: { listen, trustedNetwork: true }, forceNewCluster: true }), /peer\.token/);
  assert.equal(existsSync(path.join(dir, 'forced')), false);

  const store = await open({ dir });
  assert.equal((await store.auth.status()).enabled, true);
  await store.close();
});

/** The address that a member with TLS advertises when it listens on every interface. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { TestCa } from '@quorate/testkit';
import { pino } from 'pino';
import { parseConfig } from '../../src/config/parse.js';
import { openTls } from '../../src/startup/open-tls.js';
import { clientAddressOf } from '../../src/startup/server/client-address.js';

const MEMBER = {
  trustedNetwork: 'true',
  raftNodeId: 'a',
  raftStoreDir: 'dir',
  serverAddress: ':1',
  raftAddress: '10.0.0.1:2',
  expect: '1',
};

for (const [hosts, given, advertised] of [
  [['localhost'], {}, 'localhost:1'],
  [['localhost'], { advertiseAddress: '10.0.0.1:1' }, '10.0.0.1:1'],
  [['localhost', '10.0.0.1'], {}, '10.0.0.1:1'],
  [['localhost', '*.shop.test'], { raftAdvertiseAddress: 'a.shop.test:2' }, 'a.shop.test:1'],
  [['balancer.test'], {}, '10.0.0.1:1'],
] as const) {
  test(`a member advertises ${advertised} when its certificate is for ${hosts.join(' and ')} (settings: ${JSON.stringify(given)})`, async (t) => {
    const { certFile, keyFile } = new TestCa(t).issue('a', 'server', hosts);
    const flags = { ...MEMBER, ...given, tlsCertFile: certFile, tlsKeyFile: keyFile };
    const result = parseConfig({ flags, env: {}, readFile: () => undefined });
    assert.ok(result.ok, JSON.stringify(result));
    const lines: string[] = [];
    const log = pino({}, { write: (line) => lines.push(line) });
    const tls = await openTls(result.config, log, undefined, undefined);
    t.after(() => tls.close());
    assert.equal(clientAddressOf(result.config, { host: '::', port: 1 }, tls, log), advertised);
    assert.equal(lines.join().includes('does not name 10.0.0.1'), advertised === 'localhost:1');
  });
}

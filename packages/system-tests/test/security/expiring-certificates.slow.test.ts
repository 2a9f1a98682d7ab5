/** Tests that everything that holds a certificate warns before it expires. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { Client } from '@quorate/client';
import { open } from '@quorate/member';
import { EtcdServers, freePorts, QUORATE_ETCD, TestCa } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { PageClient } from '@quorate/testkit/servers/page-calls';

test('embedded members and clients emit one warning when a certificate is within 14 days of expiry', async (t) => {
  const { mock } = t.mock.method(process, 'emitWarning', () => {});
  const ca = new TestCa(t);
  for (const days of [15, 13]) {
    const { certFile, keyFile } = ca.issue(`days${days}`, 'server', undefined, days);
    const tls = { certFile, keyFile, caFile: ca.caFile };
    const listen = `127.0.0.1:${(await freePorts(1))[0]}`;
    await (await open({ dir: path.join(ca.dir, `data${days}`), peer: { listen }, tls })).close();
    for (let count = 0; count < 3; count++) await new Client({ endpoints: [`https://${listen}`], tls }).close();
  }

  const named = mock.calls.flatMap((call) => /days\d+\.crt expires/.exec(String(call.arguments[0])) ?? []);
  assert.deepEqual(named, ['days13.crt expires', 'days13.crt expires']);
});

// Certificates are backdated by an hour, so one that ends in ten minutes has a seventh of its validity left.
for (const [days, code] of [
  [1, 0],
  [10 / 1440, 1],
] as const) {
  test(`"status --strict" ${code ? 'fails for a certificate in the last quarter of its lifetime' : 'only warns about a newly issued short-lived certificate'}`, async (t) => {
    const ca = new TestCa(t);
    const { certFile, keyFile } = ca.issue('server', 'server', undefined, days);
    const flags = { 'cert-file': certFile, 'key-file': keyFile };
    const servers = await EtcdServers.start({ command: QUORATE_ETCD, scheme: 'https', flags });
    t.after(() => servers.stop());

    const status = await quorate(['status', '--strict', '-e', servers.endpoints.join(), '--cacert', ca.caFile]);
    assert.match(status.out + status.err, /the certificate server\.crt of \S+ is valid only until/);
    assert.equal(status.code, code);

    const stream = await new PageClient(`${servers.endpoints[0]}/ui/`, {}, { ca: readFileSync(ca.caFile) }).stream(
      'stream',
    );
    const { health, problems } = (await stream.next()).overview;
    stream.close();
    assert.match(problems[0].title, /^the certificate server\.crt of \S+ is valid only until/);
    assert.equal(health.state, code ? 'degraded' : 'healthy');
  });
}

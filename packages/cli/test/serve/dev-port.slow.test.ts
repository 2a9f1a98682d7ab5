/** Tests the choice of dev's port where localhost has two addresses, as on macOS and Windows. */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'node:test';
import { freePorts } from '@quorate/testkit';
import { withoutAddress } from '@quorate/testkit/common/capabilities';
import { isFree } from '../../src/serve/dev.js';

test('a port is not considered free if it is in use on any localhost address', {
  skip: await withoutAddress('::1'),
}, async (t) => {
  const [taken = 0, free = 0] = await freePorts(2);
  const other = createServer((socket) => socket.destroy()).listen(taken, '127.0.0.1');
  t.after(() => other.close());
  await once(other, 'listening');
  const { lookup } = dns;
  t.mock.method(dns, 'lookup', (host: string, ...rest: unknown[]) => {
    const done = rest.at(-1) as (...result: unknown[]) => void;
    if (host !== 'localhost') Reflect.apply(lookup, dns, [host, ...rest]);
    else if ((rest[0] as dns.LookupOptions).all !== true) setImmediate(done, null, '::1', 6);
    else {
      setImmediate(done, null, [
        { address: '::1', family: 6 },
        { address: '127.0.0.1', family: 4 },
      ]);
    }
  });
  assert.deepEqual([await isFree(taken), await isFree(free)], [false, true]);
});

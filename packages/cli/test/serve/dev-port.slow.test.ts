/** Tests the choice of dev's ports. */
import assert from 'node:assert/strict';
import dns from 'node:dns';
import { once } from 'node:events';
import { createServer } from 'node:net';
import { test } from 'node:test';
import type { Member } from '@quorate/member';
import type { ServeModules } from '@quorate/server/running';
import { MEMBER_MODULES } from '@quorate/server/startup/defaults';
import { freePorts } from '@quorate/testkit';
import { withoutAddress } from '@quorate/testkit/common/capabilities';
import { dev, isFree } from '../../src/serve/dev.js';

// On macOS and Windows, localhost has two addresses.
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

test('dev serves even if another program takes its peer port during the start', async (t) => {
  const other = createServer((socket) => socket.destroy());
  t.after(() => other.close());
  let member: Member | undefined;
  const openMember: ServeModules['openMember'] = async (options) => {
    if (!other.listening) await once(other.listen(Number(options.peer.listen.split(':')[1]), 'localhost'), 'listening');
    return (member = await MEMBER_MODULES.openMember(options));
  };

  let welcome = '';
  const out = (text: string): void => {
    welcome = text;
    void member?.close();
  };
  await dev({ env: {}, out, err: assert.fail }, '0', async () => ({ ...MEMBER_MODULES, openMember }));

  assert.match(welcome, /^Quorate serves at/);
});

test('dev tries a client port that is in use only once', async (t) => {
  const [port = 0] = await freePorts(1);
  const other = createServer((socket) => socket.destroy()).listen(port, 'localhost');
  t.after(() => other.close());
  await once(other, 'listening');

  const load = t.mock.fn(async () => MEMBER_MODULES);
  await assert.rejects(dev({ env: {}, out: assert.fail, err: assert.fail }, `${port}`, load), /in use/);
  assert.equal(load.mock.callCount(), 1);
});

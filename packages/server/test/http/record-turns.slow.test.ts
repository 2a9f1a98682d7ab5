/** Tests that floods of tiny TLS records take turns, and arrive whole. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { type AddressInfo, connect } from 'node:net';
import { Duplex } from 'node:stream';
import { test } from 'node:test';
import { connect as connectSecurely, createServer } from 'node:tls';
import { TestCa } from '@quorate/testkit';
import { waitFor } from '@quorate/testkit/servers/sockets';
import { TlsRecordThrottle } from '../../src/http/input-throttle.js';

const [CLIENTS, RECORDS] = [4, 2_500];

test('the amount of TLS data decrypted in one event loop iteration is limited', async (t) => {
  const ca = new TestCa(t);
  const records = new TlsRecordThrottle();
  let [accepted, received, inTurn, most] = [0, 0, 0, 0];
  const server = createServer(ca.issue('n1', 'server'), (socket) => {
    accepted += 1;
    records.add(socket);
    socket.on('error', () => {});
    socket.on('data', ({ length }: Buffer) => {
      if (inTurn === 0) setImmediate(() => (inTurn = 0));
      received += length;
      inTurn += length;
      most = Math.max(most, inTurn);
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => server.close());
  const prepare = async (): Promise<() => void> => {
    const raw = connect((server.address() as AddressInfo).port, '127.0.0.1');
    t.after(() => raw.destroy());
    let held: Buffer[] | undefined;
    const relay = new Duplex({
      read: () => {},
      write: (bytes: Buffer, _encoding, done) => {
        if (held === undefined) raw.write(bytes);
        else held.push(Buffer.from(bytes));
        done();
      },
    });
    raw.on('data', (bytes) => relay.push(bytes));
    const secure = connectSecurely({ socket: relay, host: 'localhost', ca: ca.pair.cert });
    await once(secure, 'secureConnect');
    await waitFor(() => accepted === CLIENTS);
    const written: Buffer[] = [];
    held = written;
    for (let count = 0; count < RECORDS; count++) await new Promise((done) => secure.write('x', done));
    return () => raw.write(Buffer.concat(written));
  };
  for (const send of await Promise.all(Array.from({ length: CLIENTS }, prepare))) send();
  await waitFor(() => received === CLIENTS * RECORDS);
  assert.ok(most <= 2 * RECORDS, `${most} records in one turn`);
});

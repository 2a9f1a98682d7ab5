/** When connections exceed the open-file limit, the member must refuse some of them and keep writing its log. */
import assert from 'node:assert/strict';
import { Agent, request } from 'node:http';
import { connect, type Socket } from 'node:net';
import { it } from 'node:test';
import { serveCommand, startCluster } from '../common/support.js';

const FILES_MAX = 300;
const VALUE = 'x'.repeat(16 * 1024);
/** Enough writes to create several log segments and snapshots, each of which needs a new file. */
const WRITES = 100;

function limitedCommand(): string[] {
  return ['sh', '-c', `ulimit -n ${FILES_MAX}; exec "$@"`, 'sh', ...serveCommand()];
}

it('a member keeps file descriptors available for its log when too many clients connect', {
  skip: process.platform === 'win32' ? 'Windows has no such limit' : false,
}, async () => {
  const env = {
    SERVICE_VAL_MAX_LEN: String(VALUE.length),
    QUORATE_SNAPSHOT_LOG_BYTES: String(256 * 1024),
    QUORATE_SEGMENT_BYTES: String(256 * 1024),
  };
  const cluster = await startCluster({ size: 1, env }, limitedCommand);
  const member = cluster.member('node1');
  const [host = '', port = ''] = member.address.split(':');
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  const put = (key: string): Promise<number> =>
    new Promise((resolve, reject) => {
      const call = request({ agent, host, port, method: 'PUT', path: `/key/${key}` }, (answer) => {
        answer.resume().once('end', () => resolve(answer.statusCode ?? 0));
      });
      call.once('error', reject).end(JSON.stringify({ value: VALUE }));
    });
  const clients: Socket[] = [];
  try {
    assert.equal(await put('first'), 201);
    let refused = 0;
    for (let count = 0; count < 2 * FILES_MAX; count += 1) {
      clients.push(
        connect(Number(port), host)
          .on('error', () => {})
          .on('close', () => (refused += 1))
          .resume(),
      );
    }
    await cluster.waitFor(() => refused > FILES_MAX, 'connections beyond the limit are closed');
    for (let count = 0; count < WRITES; count += 1) assert.equal(await put(`key${count}`), 201, member.logText(10));
    assert.ok(member.isRunning, member.logText(10));
    assert.match(member.logText(100), /fewer connections than configured .*LimitNOFILE/);
  } finally {
    for (const client of clients) client.destroy();
    agent.destroy();
    await cluster.stop();
  }
});

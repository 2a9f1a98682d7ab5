/** A real server process that cannot start must explain why in one sentence. */
import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { test } from 'node:test';
import { fileURLToPath } from 'node:url';

const BIN = fileURLToPath(new URL('../../../../server/dist/programs/quorate.js', import.meta.url));

function serve(env: Readonly<Record<string, string>>): string {
  const settings = {
    SERVER_ADDRESS: 'localhost:0',
    SERVICE_RAFT_ADDR: 'localhost:1',
    SERVICE_RAFT_LEADER: 'true',
    SERVICE_RAFT_NODE_ID: 'node1',
    SERVICE_RAFT_STORE_DIR: path.join(tmpdir(), 'quorate-never-made'),
    ...env,
  };
  const { status, stderr } = spawnSync(process.execPath, [BIN, 'serve'], {
    encoding: 'utf8',
    env: { ...process.env, ...settings },
    cwd: tmpdir(),
  });
  assert.equal(status, 1, stderr);
  return stderr;
}

test('startup errors are printed without a stack trace', () => {
  // Try two invalid settings: a data directory that is really a file, and a listen address that this machine does not
  // have.
  for (const [env, sentence] of [
    [{ SERVICE_RAFT_STORE_DIR: BIN }, /^quorate: .*directory.*$/m],
    [
      { SERVER_ADDRESS: '192.0.2.1:8888', QUORATE_TRUSTED_NETWORK: 'true' },
      /^quorate: --listen: cannot listen on 192\.0\.2\.1:8888: /m,
    ],
  ] as const) {
    const said = serve(env);
    assert.match(said, sentence);
    assert.doesNotMatch(said, /\bat .*\.js:\d+/);
  }
});

/** Tests that a member starts and accepts writes even if its log output goes to a full pipe that nobody reads. */
import { execFileSync } from 'node:child_process';
import { closeSync, constants, mkdtempSync, openSync, rmSync, writeSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import { expectStatus, serveCommand, startCluster } from '../common/support.js';

const skip = process.platform === 'win32' ? 'Windows has no named pipes in directories' : false;

/** Fills the pipe until not even one more byte fits. */
function fill(pipe: string): void {
  const writer = openSync(pipe, constants.O_WRONLY | constants.O_NONBLOCK);
  for (const size of [4096, 1]) {
    try {
      while (writeSync(writer, Buffer.alloc(size)) > 0) continue;
    } catch {
      // The pipe has no room for another write of this size.
    }
  }
  closeSync(writer);
}

for (const format of ['json', 'text']) {
  it(`a member keeps serving when its log output is not being read (${format})`, { skip }, async () => {
    const folder = mkdtempSync(path.join(tmpdir(), 'quorate-unread-'));
    const pipe = path.join(folder, 'log');
    execFileSync('mkfifo', [pipe]);
    const reader = openSync(pipe, constants.O_RDONLY | constants.O_NONBLOCK);
    fill(pipe);
    const command = (): string[] => ['sh', '-c', `exec "$@" 2>'${pipe}'`, 'sh', ...serveCommand()];
    try {
      const cluster = await startCluster({ size: 1, env: { QUORATE_LOG_FORMAT: format } }, command);
      try {
        const answer = await cluster.member('node1').call({ method: 'PUT', path: '/key/a', body: { value: 'b' } });
        expectStatus(answer, 201);
      } finally {
        await cluster.stop();
      }
    } finally {
      closeSync(reader);
      rmSync(folder, { recursive: true });
    }
  });
}

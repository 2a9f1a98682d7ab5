/** Checks that a server ends after SIGTERM, although a client never lets its connection become idle. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import path from 'node:path';
import type { TestContext } from 'node:test';
import type { Project } from './projects.js';
import { Server } from './server.js';

/** Gives every HTTP server of a process a response that never ends, whatever its framework. */
const STREAM_ROUTE = `
const { prototype } = require('node:http').Server;
const { emit } = prototype;
prototype.emit = function (event, ...rest) {
  if (event !== 'request' || rest[0].url !== '/stream') return emit.call(this, event, ...rest);
  return rest[1].write('data: hello\\n\\n');
};`;
/** The guide's five seconds, and a margin. The frameworks' own limits are 30 s, or none. */
const END_MS_MAX = 20_000;

export async function checkHeldConnection(
  t: TestContext,
  project: Project,
  folder: string,
  env: Readonly<Record<string, string>>,
  holder: 'a proxy' | 'a stream',
): Promise<void> {
  const preload = path.join(folder, 'stream.cjs');
  writeFileSync(preload, STREAM_ROUTE);
  const server = await Server.start(t, folder, () => ['--require', preload, ...project.start], env);
  await server.visit(1);

  const socket = connect(Number(server.process.address.split(':')[1]), 'localhost').on('error', () => {});
  t.after(() => socket.destroy());
  const head = `GET ${holder === 'a stream' ? '/stream' : '/visit'} HTTP/1.1\r\nHost: ${server.process.address}\r\n`;
  socket.write(`${head}\r\n`);
  await once(socket, 'data');
  if (holder === 'a proxy') {
    // Each write ends one request, and begins the next.
    socket.resume().write(head);
    const timer = setInterval(() => socket.write(`\r\n${head}`), 200);
    t.after(() => clearInterval(timer));
    await once(socket, 'data');
  }

  const startMs = performance.now();
  await server.stop();
  assert.ok(performance.now() - startMs < END_MS_MAX, server.process.logText(40));
  server.checkQuiet();
}

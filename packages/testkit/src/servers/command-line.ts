/** Test helpers that run the CLI in this process and provide endpoints that never respond. */
import type { AddressInfo, Socket } from 'node:net';
import { createServer } from 'node:net';
import type { TestContext } from 'node:test';
import { createServer as createTlsServer, type TlsOptions } from 'node:tls';
import type { CliIo } from '@quorate/cli/common/io';
import { runCli } from '@quorate/cli/program';

export interface CliResult {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

export async function quorate(
  argv: readonly string[],
  env: Record<string, string> = {},
  more: Partial<CliIo> = {},
): Promise<CliResult> {
  let out = '';
  let err = '';
  const io = { env, out: (text: string) => void (out += text), err: (text: string) => void (err += text), ...more };
  const code = await runCli(argv, io, () => Promise.reject(new Error('no member here')));
  return { code, out, err };
}

const hangUp = (socket: Socket): void => {
  socket.on('error', () => {});
  socket.once('data', () => socket.destroy());
};

/** Starts a server that closes each connection as soon as data arrives, without responding. */
export async function startHangUpServer(t: TestContext, tls?: TlsOptions): Promise<string> {
  const server = tls === undefined ? createServer(hangUp) : createTlsServer(tls, hangUp);
  await new Promise<void>((resolve) => server.listen(0, 'localhost', resolve));
  t.after(() => new Promise((resolve) => server.close(resolve)));
  return `localhost:${(server.address() as AddressInfo).port}`;
}

/** Returns an address on which nothing is listening. */
export async function unusedAddress(): Promise<string> {
  const server = createServer();
  await new Promise<void>((resolve) => server.listen(0, 'localhost', resolve));
  const { port } = server.address() as AddressInfo;
  await new Promise((resolve) => server.close(resolve));
  return `localhost:${port}`;
}

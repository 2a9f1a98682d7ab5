/**
 * An endpoint that names a directory which is open with `shared: true`, or its socket. A command only connects: it
 * never becomes the host, so it leaves no file behind and needs none of the application's options.
 */
import { existsSync, openSync, statSync } from 'node:fs';
import path from 'node:path';
import { operatingSystem, SOCKET_PATH_BYTES_MAX } from '@quorate/io/node';
import { HOST_SOCKET, printable, socketEndpoint } from '@quorate/server/common';
import { CliFailure, EXIT } from '../common/io.js';

/** Matches a path, with or without `unix:`. `unix:2379` is a host and a port. */
const PATH = /^(?:unix:(?:\/\/|(?!\d+\/?$))|(?=\/|\.\.?(?:\/|$)))(.+)$/s;
const OFFLINE_ADVICE = 'to read its data, use --offline instead of --endpoint';

/** Returns the endpoint of the socket that the texts name, or undefined if they hold no path. */
export function sharedEndpoint(texts: readonly string[]): string | undefined {
  const [given] = texts.flatMap((text) => PATH.exec(text)?.[1] ?? []);
  if (given === undefined) return undefined;
  if (texts.length > 1) throw new CliFailure(EXIT.usage, 'a shared directory must be the only endpoint');
  return socketEndpoint(shortSocketPath(findSocket(path.resolve(given))));
}

function findSocket(given: string): string {
  const shown = printable(given);
  let socket = given;
  try {
    // After a stat of a socket without `bigint`, Node.js stops resolving symbolic links in import(), and may load a
    // module twice.
    if (statSync(given, { bigint: true }).isDirectory()) socket += HOST_SOCKET;
    if (statSync(socket, { bigint: true }).isSocket()) return socket;
  } catch (cause) {
    const { code, message } = cause as NodeJS.ErrnoException;
    if (code === 'EACCES') {
      throw new CliFailure(EXIT.failed, `${shown} belongs to another user: run the command as that user`, { cause });
    }
    if (code !== 'ENOENT') throw new CliFailure(EXIT.usage, printable(message), { cause });

    const dir = socket.endsWith(HOST_SOCKET) ? socket.slice(0, -HOST_SOCKET.length) : socket;
    if (!existsSync(dir)) throw new CliFailure(EXIT.usage, `${shown} does not exist`, { cause });
    const reason = `no process has ${printable(dir)} open with \`shared: true\``;
    throw new CliFailure(EXIT.unavailable, `${reason}; ${OFFLINE_ADVICE}`, { cause });
  }

  throw new CliFailure(EXIT.usage, `${shown} is neither a shared data directory nor its socket; ${OFFLINE_ADVICE}`);
}

/**
 * Returns a path that fits a socket address. It leads through the data directory, because each host process recreates
 * the socket's directory.
 */
function shortSocketPath(socket: string): string {
  if (Buffer.byteLength(socket) <= SOCKET_PATH_BYTES_MAX) return socket;
  if (operatingSystem().hasProc && socket.endsWith(HOST_SOCKET)) {
    return `/proc/self/fd/${openSync(socket.slice(0, -HOST_SOCKET.length), 'r')}${HOST_SOCKET}`;
  }
  const limit = `socket paths are limited to ${SOCKET_PATH_BYTES_MAX} bytes`;
  throw new CliFailure(
    EXIT.usage,
    `${limit}: create a symbolic link to ${printable(socket)} at a shorter path, and connect to the link`,
  );
}

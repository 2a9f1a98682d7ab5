/**
 * The `skip` options of tests that need a capability which some systems lack. Each is false, or names the missing
 * capability.
 */
import { existsSync } from 'node:fs';
import { createServer } from 'node:net';
import { operatingSystem } from '@quorate/io/node';

type Skip = string | false;

const system = operatingSystem();
/** The major version of Wine under `make test-windows`, and NaN elsewhere. */
const wine = Number(process.env['UNDER_WINE']);

export const WITHOUT_PROC: Skip = !existsSync('/proc/self/stat') && 'needs /proc';
export const WITHOUT_SHELL: Skip = system.hasBatchFiles && 'needs a POSIX shell';
export const WITHOUT_LINKS: Skip = process.platform === 'win32' && 'needs the permission to make symbolic links';
export const WITHOUT_NAMELESS_FILES: Skip =
  !system.removesOpenFiles && 'needs files that stay open after their removal';
export const WITHOUT_SOCKET_FILES: Skip = !system.hasSocketFiles && 'needs sockets and pipes in directories';
export const WITHOUT_SYNCED_WRITES: Skip = !system.hasSyncedWrites && 'needs durable writes through O_DSYNC';
export const WITHOUT_TREE_KILL: Skip = wine < 10 && 'needs taskkill /t, which this Wine lacks';
export const WITHOUT_LITERAL_PERCENT: Skip =
  wine < 10 && "needs a cmd.exe that expands variables only once, unlike this Wine's";

/** macOS has no loopback address besides 127.0.0.1, and some containers lack ::1. */
export function withoutAddress(host: string): Promise<Skip> {
  return new Promise((resolve) => {
    const server = createServer().once('error', () => resolve(`needs the loopback address ${host}`));
    server.listen({ host, port: 0 }, () => server.close(() => resolve(false)));
  });
}

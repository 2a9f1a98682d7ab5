/**
 * Entry point of the `quorate` package. Exports the member, the server and the command line.
 *
 * Most programs only call `open()`, so every asynchronous function of the server and the command line loads its code at
 * the first call.
 */

import type { CliIo } from '@quorate/cli/common/io';
import type { Config, RunningServer, ServerModules } from '@quorate/server';
import type { EtcdOptions } from '@quorate/server/config';
import type { ServeModules } from '@quorate/server/running';

export { type KeptStore, type KeptTasks, keepStore } from '@quorate/api';
export type { CliIo } from '@quorate/cli/common/io';
export * from '@quorate/replica';
export * from '@quorate/server';
export { open } from './sharing/open.js';
export type { SharedOptions, SharedStore } from './sharing/types.js';

/**
 * Runs a server in this process: `await startServer(config)`. Resolves when the member is open, which may be before
 * `member.ready()` does.
 *
 * Each of the `modules` has a default. The log then goes to standard error, with the level and the format of `config`.
 */
export async function startServer(
  config: Config,
  modules?: Partial<ServerModules>,
  etcdOptions?: EtcdOptions,
): Promise<RunningServer> {
  return await (await import('@quorate/server/startup/defaults')).startWithDefaults(config, modules, etcdOptions);
}

/**
 * Runs one command line and resolves with the exit code. `argv` excludes the program's name. `loadServe` replaces the
 * functions with which a server command opens its member.
 */
export async function runCli(
  argv: readonly string[],
  io: CliIo,
  loadServe?: () => Promise<ServeModules>,
): Promise<number> {
  const load = loadServe ?? (async () => (await import('@quorate/server/startup/defaults')).MEMBER_MODULES);
  return await (await import('@quorate/cli/program')).runCli(argv, io, load);
}

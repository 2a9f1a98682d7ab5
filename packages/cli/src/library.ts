/**
 * Entry point of the `quorate` package. Exports the member, the server and the command line.
 *
 * Most programs only call `open()`, so every asynchronous function of the server and the command line loads its code at the first call.
 */
import type { CliIo } from './common/io.js';
import type { ServeModules } from './serve/serve.js';

export * from '@quorate/replica';
export * from '@quorate/server';
export type { CliIo } from './common/io.js';
export { open } from './sharing/open.js';
export type { SharedOptions, SharedStore } from './sharing/types.js';

/**
 * Runs one command line and resolves with the exit code. `argv` excludes the program's name. `loadServe` loads the functions that a server
 * command needs to open a member.
 */
export async function runCli(
  argv: readonly string[],
  io: CliIo,
  loadServe: () => Promise<ServeModules>,
): Promise<number> {
  return await (await import('./program.js')).runCli(argv, io, loadServe);
}

/** Entry point of the `quorate` package. Exports the member, the server and the command line. */
export * from '@quorate/replica';
export * from '@quorate/server';
export type { CliIo } from './common/io.js';
export { runCli } from './program.js';

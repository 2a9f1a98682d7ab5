/** Process setup and exit handling, shared by `quorate` and `quorate-etcd`. */
import { closeSync, fstatSync, writeFileSync } from 'node:fs';
import { Socket } from 'node:net';
import { Writable } from 'node:stream';
import { isatty } from 'node:tty';
import { promisify } from 'node:util';
import type { ServeModules } from '@quorate/server/running';
import { type CliIo, EXIT } from '../common/io.js';
import { withStatusLine } from '../common/status-line.js';
import { loadMemberModules } from './open-member.js';

const STANDARD_STREAMS = [0, 1, 2] as const;
/** Error codes of a write to a pipe without a reader. Windows may report EOF, and a socket ECONNRESET. */
const BROKEN_PIPE_CODES: ReadonlySet<unknown> = new Set(['EPIPE', 'EOF', 'ECONNRESET']);

/**
 * Prompts for one line. The terminal edits the line, and Ctrl-C ends the process. The end of the input gives an empty
 * line.
 */
async function ask(question: string): Promise<string> {
  process.stderr.write(question);
  for await (const line of process.stdin) return String(line);
  return '';
}

/**
 * Runs the command with this process's arguments, environment and output. The command's result becomes the exit code.
 */
export async function runProgram(
  command: (argv: readonly string[], io: CliIo, loadServe: () => Promise<ServeModules>) => Promise<number>,
): Promise<void> {
  closeDeadTerminalsAtExit();
  const stdout = standardOutput();
  const output = new AbortController();
  // Errors on stdout are reported at exit, and errors on stderr cannot be reported anywhere.
  stdout.on('error', (error) => output.abort(error));
  process.stderr.on('error', () => {});

  const plain: CliIo = {
    env: process.env,
    outputClosed: output.signal,
    out: (text) => void stdout.write(text),
    outBytes: promisify((bytes: Uint8Array, done: (error?: Error | null) => void) => {
      stdout.write(bytes, done);
    }),
    err: (text) => void process.stderr.write(text),
    ...(isatty(1) &&
      process.env['TERM'] !== 'dumb' && { screenRows: () => process.stdout.rows || Number.POSITIVE_INFINITY }),
    input: () => (isatty(0) ? undefined : process.stdin),
    ...(isatty(0) && { ask }),
  };

  const isTerminal = isatty(2) && process.env['TERM'] !== 'dumb';
  const io = isTerminal
    ? withStatusLine(plain, { columns: () => process.stderr.columns, hasOutput: isatty(1) })
    : plain;

  const exitCode = await command(process.argv.slice(2), io, loadMemberModules);
  // Exit after all output is written, even if a stopped server left handles open.
  stdout.write('', () => {
    const failure = (output.signal.reason as Error | undefined) ?? stdout.errored;
    // A reader such as `head` may close the pipe early. Do not treat that as an error.
    if (failure === null || ('code' in failure && BROKEN_PIPE_CODES.has(failure.code))) process.exit(exitCode);
    process.stderr.write(`cannot write to standard output: ${failure.message}\n`);
    process.exit(exitCode === EXIT.ok ? EXIT.failed : exitCode);
  });
}

/** Node.js ignores a short write to a file, as on a nearly full disk. writeFileSync() writes the rest, or throws. */
function standardOutput(): Writable {
  if (process.stdout instanceof Socket) return process.stdout;

  // Under Bun, a pipe is no Socket. It does not block either, so writeFileSync() would throw when the reader is slow.
  // Node.js must not take this path, because its own stream discards what goes to a datagram socket.
  const stats = 'bun' in process.versions ? fstatSync(1) : undefined;
  if (stats?.isFIFO() || stats?.isSocket()) return process.stdout;

  return new Writable({
    write(bytes: Buffer, _encoding, done): void {
      try {
        writeFileSync(1, bytes);
      } catch (error) {
        return done(error as Error);
      }
      done();
    },
  });
}

/**
 * Closes the descriptors of disconnected terminals at exit. Otherwise Node.js aborts when it tries to restore their
 * modes.
 */
function closeDeadTerminalsAtExit(): void {
  const terminals = STANDARD_STREAMS.filter((descriptor) => isatty(descriptor));
  process.on('exit', () => {
    for (const descriptor of terminals) if (!isatty(descriptor)) closeSync(descriptor);
  });
}

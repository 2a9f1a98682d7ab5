/** I/O interface of the CLI commands. Tests supply their own implementation. */
import { printable } from '@quorate/server/common';

export interface CliIo {
  readonly env: Readonly<Record<string, string | undefined>>;
  out(text: string): void;
  err(text: string): void;
  /** Writes raw bytes to standard output. Resolves once the bytes are written, and rejects if the write fails. */
  readonly outBytes?: (bytes: Uint8Array) => Promise<void>;
  /**
   * Aborted when a write to standard output has failed, as after the exit of `head`. A command that only prints then
   * ends.
   */
  readonly outputClosed?: AbortSignal;
  /**
   * Shows one line of progress in place of the last; '' erases it. Undefined unless standard error is a terminal. See
   * progress.ts.
   */
  readonly status?: (text: string) => void;
  /** Returns the height of the terminal. Undefined unless standard output is a terminal that can be cleared. */
  readonly screenRows?: () => number;
  /** Standard input, or undefined if it is not redirected. */
  input?(): AsyncIterable<Uint8Array> | undefined;
  /** Asks on standard error, and resolves with the typed line. Absent unless standard input is a terminal. */
  readonly ask?: (question: string) => Promise<string>;
}

/** Exit codes. `quorate --help` documents them, and scripts rely on them. */
export const EXIT = {
  ok: 0,
  /** The operation failed, or a server stopped itself. */
  failed: 1,
  /** Wrong arguments or configuration. */
  usage: 2,
  notFound: 3,
  /** No leader, or no endpoint answered. Nothing was changed. */
  unavailable: 4,
  /** The outcome is unknown: the change may or may not have been made. */
  unknown: 5,
} as const;

export type ExitCode = (typeof EXIT)[keyof typeof EXIT];

/** Ends a command with one line on standard error and an exit code. */
export class CliFailure extends Error {
  readonly exitCode: ExitCode;
  constructor(exitCode: ExitCode, message: string, options?: ErrorOptions) {
    super(message, options);
    this.name = 'CliFailure';
    this.exitCode = exitCode;
  }
}

/** Returns the `onFault` of a server that runs inside a command. */
export function faultPrinter(io: CliIo): (error: unknown) => void {
  return (error) => io.err(`quorate: internal error: ${(error as Error).stack}\n`);
}

/** Prints a command's result: `value` with --json, otherwise `text`. */
export function print(io: CliIo, { json }: { readonly json?: boolean }, value: unknown, text: string): void {
  io.out(json === true ? `${JSON.stringify(value)}\n` : text);
}

/** Aligns columns, two spaces apart. Escapes control characters, which would break the layout. */
export function table(cells: readonly (readonly string[])[]): string {
  const rows = cells.map((row) => row.map(printable));
  const widths: number[] = [];
  for (const row of rows) {
    for (const [index, cell] of row.entries()) widths[index] = Math.max(widths[index] ?? 0, cell.length);
  }

  return rows
    .map(
      (row) =>
        `${row
          .map((cell, index) => cell.padEnd(widths[index] ?? 0))
          .join('  ')
          .trimEnd()}\n`,
    )
    .join('');
}

/**
 * Yields the items until standard output is closed. The source may then still be waiting, so the caller must close its
 * connection.
 */
export async function* whileOutputIsOpen<Item>(
  { outputClosed }: CliIo,
  items: AsyncIterable<Item>,
): AsyncGenerator<Item> {
  const iterator = items[Symbol.asyncIterator]();
  let stop: (() => void) | undefined;
  outputClosed?.addEventListener('abort', () => stop?.(), { once: true });

  for (;;) {
    if (outputClosed?.aborted === true) return;
    const next = await new Promise<IteratorResult<Item>>((resolve, reject) => {
      stop = () => resolve({ done: true, value: undefined });
      iterator.next().then(resolve, reject);
    });
    if (next.done === true) return;
    yield next.value;
  }
}

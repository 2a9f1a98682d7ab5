/**
 * A line at the bottom of a terminal that is rewritten in place. It is erased before any other output, and leaves
 * nothing in the scrollback.
 */
import type { CliIo } from './io.js';

const ERASE_REST = '\u001B[K';
/** Assumed width of a terminal that reports none, as the one of `docker run -t` does at first. */
const COLUMNS_DEFAULT = 80;

export interface Terminal {
  /** The current width. */
  columns(): number;
  /** Whether standard output is a terminal too. */
  readonly hasOutput: boolean;
}

/** Adds `status` to the I/O of a program whose standard error is a terminal. */
export function withStatusLine(io: CliIo, terminal: Terminal): CliIo {
  let isShown = false;
  const status = (text: string): void => {
    if (text === '' && !isShown) return;
    isShown = text !== '';
    // A line that reaches the last column wraps, and the carriage return would then miss its beginning.
    io.err(`\r${text.slice(0, (terminal.columns() || COLUMNS_DEFAULT) - 1)}${ERASE_REST}`);
  };

  const erasing =
    <Data, Result>(write: (data: Data) => Result) =>
    (data: Data): Result => {
      status('');
      return write(data);
    };

  // Erase before binary output only if that goes to the terminal too. An export to a file writes constantly, and would
  // keep the line hidden.
  const bytes = io.outBytes === undefined || !terminal.hasOutput ? {} : { outBytes: erasing(io.outBytes) };
  const out = erasing((text: string) => io.out(text));
  const err = erasing((text: string) => io.err(text));
  return { ...io, ...bytes, out, err, status };
}

/**
 * The messages in which a test process reports to the runner. Each is one line of JSON in its standard output, after
 * `PREFIX`.
 */

/** Separates events from whatever the tests print themselves. */
export const PREFIX = '\u001equorate-test ';

/** Name of the worker's own tests, which stand between those of two files. */
export const BOUNDARY = 'between test files';

/** Name of the test with which the worker reports a file that throws while it loads. */
export const LOADING = 'the file loads';

/** The time that a test process has used so far, or that one file has used. */
export interface Cost {
  /** Seconds of CPU time, including that of the child processes which have ended. */
  readonly cpuSeconds: number;
  readonly seconds: number;
}

export type Event =
  | { readonly kind: 'passed'; readonly name: string }
  | { readonly kind: 'skipped'; readonly name: string; readonly reason: string }
  | { readonly kind: 'failed'; readonly name: string; readonly details: string }
  | { readonly kind: 'note'; readonly text: string }
  /** The tests of one file have ended, or those of the first are about to begin. */
  | { readonly kind: 'boundary'; readonly used: Cost };

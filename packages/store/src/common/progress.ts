/**
 * Gives an idle timeout to the library's internal requests, whose size the caller cannot choose. The client then limits
 * the time without traffic, not the total time: on a slow link, each retry would discard what has arrived, and none
 * would finish. An explicit `deadlineMs` still limits the total time.
 */

/** The key is a symbol, so that it passes through the options of public calls without being one of them. */
export const ON_PROGRESS: unique symbol = Symbol.for('quorate.onProgress');

/** Receives the number of bytes that the current attempt has transferred. */
export type OnProgress = (bytes: number) => void;

/** Returns a copy of the options that asks for an idle timeout in place of the default deadline. */
export function withIdleTimeout<Options extends object>(options: Options, onProgress: OnProgress = () => {}): Options {
  return { ...options, [ON_PROGRESS]: onProgress };
}

/** Returns the progress listener that withIdleTimeout() has set, unless the options have a deadline. */
export function onProgressOf(options: {
  readonly deadlineMs?: number | undefined;
  readonly [ON_PROGRESS]?: OnProgress;
}): OnProgress | undefined {
  return options.deadlineMs === undefined ? options[ON_PROGRESS] : undefined;
}

/** Number of retries in which every byte is progress, so that a long read outlasts a restart of its member. */
const FREE_RETRIES = 2;

/**
 * Filters progress reports. After FREE_RETRIES, a retry must get further than before, because a proxy may cut each at
 * the same byte.
 */
export function onlyNewProgress(listener: OnProgress): OnProgress {
  let [mostBytes, retries] = [0, 0];
  return (bytes) => {
    if (bytes <= mostBytes && ++retries > FREE_RETRIES) return;
    mostBytes = bytes;
    listener(bytes);
  };
}

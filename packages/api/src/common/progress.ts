/**
 * Marks the requests that the library makes for itself, and whose size the caller cannot choose. A client limits their time without a byte,
 * not their whole time: on a narrow link, each retry would discard what has arrived, and none would end. A `deadlineMs` stays a deadline.
 */

/** The key is a symbol, so that it passes through the options of public calls without being one of them. */
export const ON_PROGRESS: unique symbol = Symbol.for('quorate.onProgress');

/** Receives the number of bytes that the present attempt has moved. */
export type OnProgress = (bytes: number) => void;

/** Returns the options with the mark. */
export function patient<Options extends object>(options: Options, onProgress: OnProgress = () => {}): Options {
  return { ...options, [ON_PROGRESS]: onProgress };
}

/** Returns the listener of options that have the mark and no deadline. */
export function onProgressOf(options: {
  readonly deadlineMs?: number;
  readonly [ON_PROGRESS]?: OnProgress;
}): OnProgress | undefined {
  return options.deadlineMs === undefined ? options[ON_PROGRESS] : undefined;
}

/** Number of retries in which every byte is progress, so that a long read outlasts a restart of its member. */
const FREE_RETRIES = 2;

/** Calls the listener for progress. A later retry must get further than all before it, because a proxy may end each at the same point. */
export function whenFurther(listener: OnProgress): OnProgress {
  let [mostBytes, retries] = [0, 0];
  return (bytes) => {
    if (bytes <= mostBytes && ++retries > FREE_RETRIES) return;
    mostBytes = bytes;
    listener(bytes);
  };
}

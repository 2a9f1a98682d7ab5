/**
 * Marks the requests that the library makes for itself, and whose size the caller cannot choose. A client limits their time without a byte,
 * not their whole time: on a narrow link, each retry would discard what has arrived, and none would end. A `deadlineMs` stays a deadline.
 */

/** The key is a symbol, so that it passes through the options of public calls without being one of them. */
export const ON_PROGRESS: unique symbol = Symbol.for('quorate.onProgress');

/** Returns the options with the mark. `onProgress` is called when bytes of the request leave, or bytes of its response arrive. */
export function patient<Options extends object>(options: Options, onProgress: () => void = () => {}): Options {
  return { ...options, [ON_PROGRESS]: onProgress };
}

/** Returns the listener of options that have the mark and no deadline. */
export function onProgressOf(options: {
  readonly deadlineMs?: number;
  readonly [ON_PROGRESS]?: () => void;
}): (() => void) | undefined {
  return options.deadlineMs === undefined ? options[ON_PROGRESS] : undefined;
}

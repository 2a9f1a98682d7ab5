import { open } from 'quorate';

/**
 * Returns the store of this process. Next.js may load this module several times, so a variable of the module would not
 * do.
 */
export function getStore() {
  globalThis.store ??= open({ dir: process.env.DATA_DIR }).catch((error) => {
    globalThis.store = undefined; // the next request tries again
    throw error;
  });
  return globalThis.store;
}

import { open } from 'quorate';

/** Returns the store of this process. Next.js may load this module several times, so a variable of the module would not do. */
export function getStore() {
  return (globalThis.store ??= open({ dir: './data' }));
}

/** The setup that the tests of memos share. */
import type { Store } from '@quorate/api';

export const OPTIONS = { bytesMax: 16_384 };

export function sleep({ clock }: Store, ms: number): Promise<void> {
  return new Promise((resolve) => void clock.after(ms, resolve));
}

/** Waits for a condition. On a timeout, throws an error that names the condition. */
import { waitUntil } from '@quorate/testkit';

export async function until(what: string, isTrue: () => boolean | Promise<boolean>): Promise<void> {
  await waitUntil(isTrue, what);
}

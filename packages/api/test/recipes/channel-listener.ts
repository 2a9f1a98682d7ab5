/** A subscriber for the tests of channels at real members. */
import type { Store, StoreError, SubscribeOptions } from '@quorate/api';
import { waitUntil } from '@quorate/testkit';

/** Waits for the given entry, and returns all so far: messages, `gap`, and the kinds of errors. */
export type Heard = (last: string) => Promise<readonly string[]>;

export async function listen(store: Store, name: string, options: SubscribeOptions = {}): Promise<Heard> {
  const heard: string[] = [];
  await store.channel(name).subscribe((bytes) => heard.push(String(bytes)), {
    onGap: () => heard.push('gap'),
    onError: (error) => heard.push((error as StoreError).kind),
    ...options,
  });

  return async (last) => {
    await waitUntil(() => heard.includes(last), `"${last}" arrives`, { evidence: () => heard.slice(-20).join() });
    return heard;
  };
}

/** The setup that the tests of shared requests have in common. */
import type { TestContext } from 'node:test';
import type { TestStore } from '@quorate/member/test-store';
import { BasicStore } from '@quorate/store/basic-store';

export const times = <Item>(count: number, make: (at: number) => Item): Item[] =>
  Array.from({ length: count }, (_, at) => make(at));

/** Returns a function that counts the store's open watches. */
export function countWatches(t: TestContext, store: TestStore): () => number {
  const { mock } = t.mock.method(BasicStore.backendOf(store), 'watch');
  return () => mock.calls.filter((call) => !call.arguments[1]?.signal.aborted).length;
}

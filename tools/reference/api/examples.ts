/** Links the main calls of the API reference to the programs in examples/, which run as tests. */
import { read } from '../../files.js';
import type { Page } from './contents.js';

/** For each example, a page of the reference and the anchors of the calls that the example shows. */
const EXAMPLES: Readonly<Record<string, readonly [page: string, ...anchors: string[]]>> = {
  'hello.mjs': ['open', 'open'],
  'connect.mjs': ['connect', 'connect'],
  'basics/keys.mjs': ['store', 'kvget', 'kvput', 'kvdelete'],
  'basics/ranges.mjs': ['store', 'kvrange', 'kvscan', 'kvdeleterange'],
  'basics/compare-and-set.mjs': ['store', 'kvcreate', 'kvcompareandset'],
  'basics/atomic-updates.mjs': ['store', 'kvincrement', 'kvappend', 'kvmerge'],
  'basics/transfer.mjs': ['store', 'storetransact', 'txupdate'],
  'basics/transactions.mjs': ['store', 'storetxn'],
  'basics/watches.mjs': ['store', 'storewatch'],
  'basics/leases.mjs': ['store', 'leasesgrant'],
  'basics/testing.mjs': ['testing', 'teststore'],
  'recipes/typed-values.mjs': ['recipes', 'storevalue', 'valueupdate'],
  'recipes/typed-secrets.mjs': ['recipes', 'twoway'],
  'recipes/locks.mjs': ['recipes', 'storelock'],
  'recipes/semaphores.mjs': ['recipes', 'storesemaphore'],
  'recipes/barriers.mjs': ['recipes', 'storebarrier'],
  'recipes/elections.mjs': ['recipes', 'storelead', 'storeleader'],
  'recipes/queues.mjs': ['recipes', 'storequeue', 'queueadd', 'queuework'],
  'recipes/queue-transactions.mjs': ['recipes', 'queueprepare'],
  'recipes/queue-operations.mjs': ['recipes', 'queuecounts'],
  'recipes/schedules.mjs': ['recipes', 'storeschedule'],
  'recipes/schedule-operations.mjs': ['recipes', 'storescheduled'],
  'recipes/rate-limits.mjs': ['recipes', 'storeratelimit'],
  'recipes/caches.mjs': ['recipes', 'storecache'],
  'embedding/backup.mjs': ['backup', 'memberstoresavesnapshot', 'restore'],
  'adapters/express.mjs': ['adapters', 'sessionstore', 'ratelimitstore'],
  'adapters/caches.mjs': ['adapters', 'keyvstore', 'storagedriver'],
  'adapters/web-page.mjs': ['adapters', 'expresspage'],
};

export interface Place {
  readonly page: Page;
  readonly title: string;
  readonly anchor: string;
}

/** Returns the sentence that links a call to its example, or '' if the call has none. */
export function exampleOf(page: string, anchor: string): string {
  const [file] = Object.entries(EXAMPLES).find(([, [name, ...all]]) => name === page && all.includes(anchor)) ?? [];
  return file === undefined ? '' : `Example: [${file}](../../../examples/${file}).`;
}

/** Throws unless each listed call is in the reference, and in its example. */
export function checkExamples(places: readonly Place[]): void {
  const wrong = Object.entries(EXAMPLES).flatMap(([file, [name, ...anchors]]) =>
    anchors.flatMap((anchor) => {
      const title = places.find((place) => place.page.name === name && place.anchor === anchor)?.title;
      if (title === undefined) return `${name}.md has no #${anchor}`;
      const call = `${title.replaceAll(/^\w+(?=\.)|\(\)/g, '')}(`;
      return read(`examples/${file}`).includes(call) ? [] : `${file} does not call ${title}`;
    }),
  );
  if (wrong.length > 0) throw new Error(`tools/reference/api/examples.ts: ${wrong.join('; ')}`);
}

/**
 * Tests how a program learns that a long-running call has ended. Only an end that the program has asked for may be
 * quiet. Each test starts all calls (calls.ts) on one store (ways.ts), and provokes one ending.
 *
 * A cell lists all that the program learns, in alphabetical order:
 *
 *     ends       the promise resolves, or the loop ends     rejects CODE   the promise rejects, or the loop throws
 *     signal     the call's own signal is aborted           warns          a process warning names the call
 *     onError    the hook is called, as is onGap            works          the call is shown to work afterwards
 *     reported   the call waits, and a process warning says that its store has no connection
 */
import assert from 'node:assert/strict';
import { describe, type TestContext, test } from 'node:test';
import { op, type Store } from '@quorate/api';
import { shareOf, waitUntil } from '@quorate/testkit';
import { WITHOUT_SOCKET_FILES } from '@quorate/testkit/common/capabilities';
import { CALLS, type CallName, type Probe } from './calls.js';
import { WAYS, type Way, type WayName } from './ways.js';

type Cells = Readonly<Record<CallName, string>>;

interface Scene extends Way {
  readonly nameOf: (call: CallName) => string;
  readonly abort: () => void;
  /** Resolves when a warning has named the store and the reason. */
  readonly untilReported: (reason: RegExp) => Promise<void>;
  /** Runs `work` while the program's loops and listeners do not return. */
  readonly withSlowReaders: (work: () => Promise<void>) => Promise<void>;
}

/** A way has its cells, or the reason why the ending cannot occur there. */
interface Ending extends Readonly<Record<WayName, Cells | string>> {
  readonly hasCertificates?: boolean;
  provoke(scene: Scene): unknown;
}

const WORKS: Cells = {
  watch: 'works',
  follow: 'works',
  cache: 'works',
  lease: 'works',
  lock: 'works',
  semaphore: 'works',
  election: 'works',
  worker: 'works',
  schedule: 'works',
  subscription: 'works',
  'Socket.IO': 'works',
};

const CLOSED: Cells = {
  watch: 'ends',
  follow: 'ends',
  cache: '',
  // close() does not revoke a lease, so its signal waits for the expiry.
  lease: 'signal lock-lost',
  lock: 'signal stopped',
  semaphore: 'signal stopped',
  election: 'ends, signal stopped',
  worker: 'ends',
  schedule: 'ends',
  subscription: '',
  // The Socket.IO server still runs, and its next heartbeat fails.
  'Socket.IO': 'warns',
};

/** A lease, a held lock and a Socket.IO server take no signal. The program calls revoke(), release() or close(). */
const ABORTED: Cells = {
  ...CLOSED,
  lease: 'ends',
  lock: 'signal',
  semaphore: 'signal',
  election: 'ends, signal',
  'Socket.IO': 'ends',
};

const STOPPED: Cells = {
  watch: 'rejects stopped with the cause',
  follow: 'rejects stopped with the cause',
  cache: 'throws stopped with the cause',
  lease: 'signal lock-lost with the cause',
  lock: 'signal stopped with the cause',
  semaphore: 'signal stopped with the cause',
  election: 'rejects stopped with the cause, signal stopped with the cause',
  worker: 'rejects stopped with the cause',
  schedule: 'rejects stopped with the cause',
  subscription: 'onError stopped with the cause',
  'Socket.IO': 'warns',
};

const DENIED: Cells = {
  watch: 'rejects permission-denied',
  follow: 'rejects permission-denied',
  cache: 'warns',
  lease: 'signal lock-lost',
  lock: 'signal lock-lost',
  semaphore: 'signal lock-lost',
  election: 'rejects permission-denied, signal lock-lost',
  worker: 'rejects permission-denied',
  schedule: 'rejects permission-denied',
  subscription: 'onError permission-denied',
  'Socket.IO': 'warns',
};

const COMPACTED: Cells = {
  ...WORKS,
  watch: 'rejects compacted',
  subscription: 'onGap, works',
  'Socket.IO': 'onGap, works',
};

const OTHER_DATA: Cells = {
  ...COMPACTED,
  watch: 'rejects cluster-changed',
  lease: 'signal lock-lost',
  lock: 'signal lock-lost',
  semaphore: 'signal lock-lost',
  election: 'signal lock-lost, works',
};

const REPORTED = Object.fromEntries(Object.keys(WORKS).map((call) => [call, 'reported, works'])) as Cells;
/** The adapter's heartbeats time out before the store warns. */
const CUT_OFF: Cells = { ...REPORTED, 'Socket.IO': 'reported, warns, works' };

/** A client warns after a minute. The rest is for a busy machine. */
const REPORT_TIMEOUT_MS = 90_000;

const HAS_NO_SERVER = 'the program is its own server';
const HAS_NO_CERTIFICATE = 'a process that opens the directory shows no certificate';
const HAS_NO_STOPPED = 'the store outlives its member, and has no `stopped`';
const HAS_NO_USER = 'a process that opens the directory has every permission';

const ENDINGS: Readonly<Record<string, Ending>> = {
  // The outages come first, so that the other endings run during their minute.
  'a server that stays down': {
    provoke: ({ withoutMember, untilReported }) =>
      withoutMember?.(() => untilReported(/has no host|no connection for a minute.*no endpoint can be reached/)),
    embedded: HAS_NO_SERVER,
    shared: REPORTED,
    client: CUT_OFF,
  },
  'a certificate that is no longer accepted': {
    hasCertificates: true,
    provoke: ({ withRefusedCertificate, untilReported }) =>
      withRefusedCertificate?.(() => untilReported(/no connection for a minute.*certificate/)),
    embedded: HAS_NO_CERTIFICATE,
    shared: HAS_NO_CERTIFICATE,
    client: CUT_OFF,
  },
  'close()': { provoke: ({ store }) => store.close(), embedded: CLOSED, shared: CLOSED, client: CLOSED },
  'an abort': { provoke: ({ abort }) => abort(), embedded: ABORTED, shared: ABORTED, client: ABORTED },
  'a member that stops by itself': {
    provoke: (scene) => scene.stopMember(),
    embedded: STOPPED,
    shared: WORKS,
    client: WORKS,
  },
  'a member that stops by itself, in a program that has taken `stopped`': {
    provoke: (scene) => Promise.all([Reflect.get(scene.store, 'stopped'), scene.stopMember()]),
    embedded: STOPPED,
    shared: HAS_NO_STOPPED,
    client: HAS_NO_STOPPED,
  },
  'a revoked permission': {
    // A watch fails at the first change that it may not report. Until then, it has missed nothing.
    async provoke({ revokePermission, other, nameOf }) {
      await revokePermission?.();
      for (const key of [nameOf('watch'), nameOf('follow'), nameOf('cache')]) await other.kv.put(key, '');
      await other.channel(nameOf('subscription')).publish('');
    },
    embedded: HAS_NO_USER,
    shared: HAS_NO_USER,
    client: DENIED,
  },
  'a compaction': {
    provoke: (scene) => scene.withSlowReaders(() => scene.unnoticed((other) => writeAndCompact(other, scene))),
    // An embedded call falls behind only if its reader is slow, and the adapter never is.
    embedded: { ...COMPACTED, 'Socket.IO': 'works' },
    shared: COMPACTED,
    client: COMPACTED,
  },
  // An embedded member stops when it loses its directory, and so never sees other data.
  'a restore': {
    provoke: (scene) => scene.stopMember('restored'),
    embedded: STOPPED,
    shared: OTHER_DATA,
    client: OTHER_DATA,
  },
  'an empty store in its place': {
    provoke: (scene) => scene.stopMember('empty'),
    embedded: STOPPED,
    shared: OTHER_DATA,
    client: OTHER_DATA,
  },
};

/** Makes more changes than a watch or a subscription buffers, and discards their history. */
async function writeAndCompact(other: Store, { nameOf }: Scene): Promise<void> {
  const puts = Array.from({ length: 50 }, (_, n) => op.put(`${nameOf('watch')}/${n}`, ''));
  const message = await other.channel(nameOf('subscription')).prepare('');
  let revision = 0;
  for (let round = 0; round < 50; round += 1) {
    ({ revision } = await other
      .txn()
      .do(...puts, message)
      .commit());
  }
  await other.kv.compact(revision);
}

/** A lease that must outlast an outage gets a long time, and one whose loss the test awaits gets a short one. */
function ttlMsOf(cell: string): number {
  return cell.includes('lock-lost') ? 6_000 : 120_000;
}

let sceneCount = 0;

async function check(t: TestContext, way: WayName, ending: Ending, cells: Cells): Promise<void> {
  const cleanUps: (() => unknown)[] = [];
  const after = (cleanUp: () => unknown): void => void cleanUps.unshift(cleanUp);
  t.after(async () => {
    for (const cleanUp of cleanUps) await cleanUp();
  });

  const opened = await WAYS[way](after, {
    hasUsers: cells === DENIED,
    hasCertificates: ending.hasCertificates === true,
  });
  const { store, other } = opened;
  const prefix = `app/${sceneCount++}/`;
  const nameOf = (call: CallName): string => prefix + call;

  const calls = Object.keys(CALLS) as CallName[];
  const news = new Map(calls.map((call) => [call, new Set<string>()]));
  const ofStore: string[] = [];
  const onWarning = ({ message }: Error): void => {
    if (opened.location !== undefined && message.includes(opened.location)) ofStore.push(message);
    for (const call of calls) if (message.includes(nameOf(call))) news.get(call)?.add('warns');
  };
  process.on('warning', onWarning);
  after(() => process.off('warning', onWarning));

  const asked = new AbortController();
  let readers: Promise<void> = Promise.resolve();
  const probes = new Map<CallName, Probe>();
  const start = async (call: CallName): Promise<void> => {
    const learn = (one: string): void => void news.get(call)?.add(one);
    const program = { store, name: nameOf(call), signal: asked.signal, ttlMs: ttlMsOf(cells[call]), learn, after };
    probes.set(call, await CALLS[call]({ ...program, mayRead: () => readers }));
    await probes.get(call)?.(other);
  };
  await Promise.all(calls.map(start));

  const learned = (): Record<string, string> =>
    Object.fromEntries(Array.from(news, ([call, all]) => [call, [...all].toSorted().join(', ')]));
  assert.deepEqual(Object.values(learned()).filter(Boolean), [], 'a call has ended too early');
  const withSlowReaders = (work: () => Promise<void>): Promise<void> => (readers = work());
  const untilReported = async (reason: RegExp): Promise<void> => {
    const options = { timeoutMs: REPORT_TIMEOUT_MS, evidence: () => ofStore.join('\n') };
    await waitUntil(() => ofStore.some((message) => reason.test(message)), 'the store warns', options);
    for (const all of news.values()) all.add('reported');
  };
  await ending.provoke({ ...opened, untilReported, nameOf, abort: () => asked.abort(), withSlowReaders });

  // The probes come last, because their writes would refill an empty store. A timeout shows in the comparison.
  const hasLearned = (call: CallName): boolean => learned()[call] === cells[call].replace(/(, )?works$/, '');
  await Promise.allSettled([waitUntil(() => calls.every(hasLearned))]);
  const probe = async (call: CallName): Promise<void> => {
    await probes.get(call)?.(other);
    news.get(call)?.add('works');
  };
  const working = calls.filter((call) => cells[call].endsWith('works'));
  await Promise.allSettled(working.map(probe));
  assert.deepEqual(learned(), cells);
  const outages = ofStore.filter((one) => one.includes('for a minute')).length;
  if (way === 'client') assert.equal(outages, cells === CUT_OFF ? 1 : 0);
}

describe('a program learns of the end of a long-running call', { concurrency: 6 }, () => {
  for (const [turn, [name, ending]] of Object.entries(ENDINGS).entries()) {
    const ways = (Object.keys(WAYS) as WayName[]).flatMap((way) => {
      const cells = ending[way];
      return typeof cells === 'string' ? [] : [{ way, cells }];
    });
    for (const { way, cells } of shareOf(ways, turn)) {
      test(`${name}, ${way}`, { skip: way === 'shared' && WITHOUT_SOCKET_FILES }, (t) => check(t, way, ending, cells));
    }
  }
});

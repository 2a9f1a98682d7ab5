/**
 * Stores for testing the common interface: an embedded member, a shared directory, clients of Quorate and etcd, and the
 * in-memory test store. Most exist in two modes. With users, a client connects over TLS as a user who may read and
 * write only the keys below `app/`.
 */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Store } from '@quorate/api';
import { type ClientOptions, type ClientStore, connect } from '@quorate/client';
import { connect as connectFromBrowser } from '@quorate/client/browser';
import { open } from '@quorate/library/sharing/open';
import { TestStore, testStore } from '@quorate/member/test-store';
import { EtcdServers, freePorts, QUORATE_ETCD, skipWithoutEtcd, TestCa, userWorld } from '@quorate/testkit';
import { WITHOUT_SOCKET_FILES } from '@quorate/testkit/common/capabilities';
import { startWithLaggingFollower } from './lagging-follower.js';

export const MODES = ['plain', 'with users'] as const;

export type Mode = (typeof MODES)[number];

export interface Opened {
  readonly store: Store;
  /**
   * A second client of the same store, which plays the role of another process. For an in-process store, this may be
   * the same object as `store`.
   */
  readonly other: Store;
  /** A client that may do everything. */
  readonly root: Store;
  close(): Promise<void>;
}

export interface StoreKind {
  readonly name: string;
  readonly mode: Mode;
  /** Whether requests pass a server, which has limits of its own. */
  readonly hasServer: boolean;
  /** Whether the store runs on a virtual clock. */
  readonly isVirtual: boolean;
  readonly skip: string | false;
  open(): Promise<Opened>;
}

const PASSWORD = 'a good password';
const OWN_KEYS = ['app/'];
/** The prefixes that a user of `app/` needs at etcd, where the records of recipes inherit no permissions. */
const OWN_KEYS_AT_ETCD = [
  'app/',
  'quorate/once/app/',
  'quorate/limits/app/',
  'quorate/schedules/app/',
  'quorate/queues/app/',
];

/** Collects the steps that undo a setup, and runs them in reverse order. */
class CleanUp {
  readonly #steps: (() => unknown)[] = [];

  after(step: () => unknown): void {
    this.#steps.unshift(step);
  }

  closes<Closable extends Store>(store: Closable): Closable {
    this.after(() => store.close());
    return store;
  }

  readonly close = async (): Promise<void> => {
    for (const step of this.#steps.splice(0)) await step();
  };

  /** Runs a setup, and undoes its finished steps if it fails. */
  static async around<Parts>(setUp: (cleanUp: CleanUp) => Promise<Parts>): Promise<Parts & Pick<Opened, 'close'>> {
    const cleanUp = new CleanUp();
    try {
      return { ...(await setUp(cleanUp)), close: cleanUp.close };
    } catch (error) {
      await cleanUp.close();
      throw error;
    }
  }
}

export function openMember(mode: Mode, options: { readonly quotaBytes?: number } = {}): Promise<Opened> {
  return CleanUp.around(async (cleanUp) => {
    const dir = mkdtempSync(path.join(tmpdir(), 'quorate-store-'));
    cleanUp.after(() => rmSync(dir, { recursive: true, force: true }));
    const secured = mode === 'plain' ? {} : await securedMember(new TestCa(cleanUp));
    const store = cleanUp.closes(await open({ dir, ...secured, ...options }));
    await store.ready();
    return { store, other: store, root: store };
  });
}

async function securedMember(ca: TestCa): Promise<Partial<Parameters<typeof open>[0]>> {
  const { certFile, keyFile } = ca.issue('member', 'server');
  const peer = { listen: `127.0.0.1:${(await freePorts(1))[0]}` };
  return { peer, tls: { certFile, keyFile, caFile: ca.caFile }, auth: { rootPassword: PASSWORD } };
}

/**
 * Opens a shared directory twice. With users, the directory has them from an earlier open(), and both stores may do
 * everything.
 */
function openShared(mode: Mode): Promise<Opened> {
  return CleanUp.around(async (cleanUp) => {
    const dir = mkdtempSync(path.join(tmpdir(), 'quorate-store-'));
    cleanUp.after(() => rmSync(dir, { recursive: true, force: true }));
    if (mode !== 'plain') await (await open({ dir, auth: { rootPassword: PASSWORD } })).close();
    const host = cleanUp.closes(await open({ dir, shared: true }));
    return { store: cleanUp.closes(await open({ dir, shared: true })), other: host, root: host };
  });
}

type Flags = Readonly<Record<string, string>>;

interface Served {
  /** Options that reach the servers, without a user. */
  readonly reach: ClientOptions;
  readonly root: ClientStore;
}

/** Starts a server. With users, the server has only `root`. */
async function serve(
  cleanUp: CleanUp,
  command: readonly string[],
  mode: Mode,
  ca?: TestCa,
  flags: Flags = {},
): Promise<Served> {
  const pair = ca?.issue('server', 'server');
  const secured =
    pair && ({ scheme: 'https', flags: { 'cert-file': pair.certFile, 'key-file': pair.keyFile } } as const);
  const servers = await EtcdServers.start({ command, ...secured, flags: { ...secured?.flags, ...flags } });
  cleanUp.after(() => servers.stop());
  const reach = { endpoints: servers.endpoints, ...(ca && { tls: { caFile: ca.caFile } }) };
  const anonymous = cleanUp.closes(await connect(reach));
  if (mode === 'plain') return { reach, root: anonymous };
  const { auth } = anonymous.client;
  await auth.addUser('root', PASSWORD);
  await auth.addRole('root');
  await auth.grantRole('root', 'root');
  await auth.enable();
  return { reach, root: cleanUp.closes(await connect({ ...reach, auth: { user: 'root', password: PASSWORD } })) };
}

/**
 * Adds a user who may read and write the keys with these prefixes, through a role of the same name. Returns the user's
 * credentials.
 */
export async function addUser(
  { client: { auth } }: ClientStore,
  user: string,
  prefixes: readonly string[],
): Promise<{ readonly auth: { readonly user: string; readonly password: string } }> {
  await auth.addUser(user, PASSWORD);
  await auth.addRole(user);
  for (const prefix of prefixes) await auth.grantPermission(user, 'readwrite', { prefix });
  await auth.grantRole(user, user);
  return { auth: { user, password: PASSWORD } };
}

export function openClients(
  command: readonly string[],
  mode: Mode = 'plain',
  flags: Flags = {},
): Promise<Opened & Served & { readonly endpoints: readonly string[] }> {
  return CleanUp.around(async (cleanUp) => {
    const { reach, root } = await serve(
      cleanUp,
      command,
      mode,
      mode === 'plain' ? undefined : new TestCa(cleanUp),
      flags,
    );
    const { endpoints } = reach;
    const prefixes = command === QUORATE_ETCD ? OWN_KEYS : OWN_KEYS_AT_ETCD;
    const user = mode === 'plain' ? undefined : { ...reach, ...(await addUser(root, 'anna', prefixes)) };
    const store = cleanUp.closes(await connect(user ?? endpoints));
    const other = cleanUp.closes(await connect(user ?? endpoints.join(',')));
    return { store, other, root, reach, endpoints };
  });
}

/** Both clients list all three members, and the follower that lags first. `root` knows only the leader. */
function openAtLaggingFollower(): Promise<Opened> {
  return CleanUp.around(async (cleanUp) => {
    const endpoints = await startWithLaggingFollower(cleanUp);
    const store = cleanUp.closes(await connect(endpoints));
    const other = cleanUp.closes(await connect(endpoints));
    return { store, other, root: cleanUp.closes(await connect(endpoints.slice(-1))) };
  });
}

/**
 * Opens the browser client in Node.js, which provides every API that the client needs. It has no TLS, because fetch()
 * takes no test CA.
 */
function openBrowserClients(mode: Mode): Promise<Opened> {
  return CleanUp.around(async (cleanUp) => {
    const { reach, root } = await serve(cleanUp, QUORATE_ETCD, mode);
    const endpoints = reach.endpoints.map((endpoint) => `http://${endpoint}`);
    const user = mode === 'plain' ? undefined : { endpoints, ...(await addUser(root, 'anna', OWN_KEYS)) };
    const store = cleanUp.closes(await connectFromBrowser(user ?? endpoints));
    const other = cleanUp.closes(await connectFromBrowser(user ?? endpoints.join(',')));
    return { store, other, root };
  });
}

/** Returns a test store. With users, its processes may use every key except those below `quorate/`. */
export function testStoreIn(mode: Mode): TestStore {
  if (mode === 'plain') return testStore();
  const ranges = [
    { key: '\0', rangeEnd: 'quorate/' },
    { key: 'quorate0', rangeEnd: '\0' },
  ];
  return new TestStore(userWorld(ranges), {});
}

function openTestStore(mode: Mode): Promise<Opened> {
  const store = testStoreIn(mode);
  return Promise.resolve({ store, other: store.another(), root: store, close: () => store.close() });
}

export const STORES: readonly StoreKind[] = MODES.flatMap((mode) =>
  [
    { name: 'a member in this process', open: () => openMember(mode) },
    { name: 'a shared directory', open: () => openShared(mode) },
    { name: 'a client of Quorate', open: () => openClients(QUORATE_ETCD, mode) },
    ...(mode === 'plain' ? [{ name: 'a client of a lagging follower', open: openAtLaggingFollower }] : []),
    { name: "a browser's client of Quorate", open: () => openBrowserClients(mode) },
    { name: 'a client of etcd', open: () => openClients(['etcd'], mode) },
    { name: 'the store for tests', open: () => openTestStore(mode) },
  ].map((kind) => ({
    ...kind,
    mode,
    // A quick test must not even ask for etcd.
    get skip() {
      if (kind.name.includes('shared')) return WITHOUT_SOCKET_FILES;
      return kind.name.includes('etcd') && skipWithoutEtcd();
    },
    hasServer: kind.name.includes('client'),
    isVirtual: kind.name.includes('for tests'),
    name: mode === 'plain' ? kind.name : `${kind.name} ${mode}`,
  })),
);

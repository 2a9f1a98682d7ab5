/**
 * Stores for testing the common interface: an embedded member, a shared directory, clients of Quorate and etcd, and the
 * in-memory test store. Most exist in two modes. With users, a client connects over TLS as a user who may read and
 * write only the keys below `app/`.
 */
import { type ClientOptions, type ClientStore, connect } from '@quorate/client';
import { connect as connectFromBrowser } from '@quorate/client/browser';
import { EtcdServers, QUORATE_ETCD, skipWithoutEtcd, TestCa } from '@quorate/testkit';
import { startWithLaggingFollower } from './lagging-follower.js';
import {
  CleanUp,
  kindOf,
  localStoresIn,
  MODES,
  type Mode,
  type Opened,
  PASSWORD,
  type StoreKind,
} from './local-stores.js';

const OWN_KEYS = ['app/'];
/** The prefixes that a user of `app/` needs at etcd, where the records of recipes inherit no permissions. */
const OWN_KEYS_AT_ETCD = [
  'app/',
  'quorate/once/app/',
  'quorate/limits/app/',
  'quorate/schedules/app/',
  'quorate/queues/app/',
];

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

export const STORES: readonly StoreKind[] = MODES.flatMap((mode) => {
  const { member, shared, forTests } = localStoresIn(mode);
  const client = (name: string, open: StoreKind['open']): StoreKind => ({
    ...kindOf(name, mode, open),
    hasServer: true,
  });
  return [
    member,
    shared,
    client('a client of Quorate', () => openClients(QUORATE_ETCD, mode)),
    ...(mode === 'plain' ? [client('a client of a lagging follower', openAtLaggingFollower)] : []),
    client("a browser's client of Quorate", () => openBrowserClients(mode)),
    {
      ...client('a client of etcd', () => openClients(['etcd'], mode)),
      // Only a test that uses this kind needs etcd.
      get skip() {
        return skipWithoutEtcd();
      },
    },
    forTests,
  ];
});

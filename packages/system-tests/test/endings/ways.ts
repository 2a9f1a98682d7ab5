/** The three ways in which a program gets its store, and what a test can do to each behind the program's back. */

import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Store } from '@quorate/api';
import { type ClientStore, connect } from '@quorate/client';
import { type MemberStore, open, parseConfig, type RunningServer, restore, startServer } from '@quorate/library';
import type { RestoredMember } from '@quorate/member';
import { freePorts, TestCa, waitUntil } from '@quorate/testkit';
import { Link } from '@quorate/testkit/servers/link';

type After = (cleanUp: () => unknown) => void;

/** The features that an ending needs at its server. */
export interface Needs {
  readonly hasUsers: boolean;
  readonly hasCertificates: boolean;
}

export interface Way {
  readonly store: Store;
  /** A store with every permission. */
  readonly other: Store;
  /** Makes the member stop by itself. Its directory then comes back, or `data` takes its place. */
  stopMember(data?: 'restored' | 'empty'): Promise<void>;
  /** Runs `work` on the data while no change reaches the program's store, unless that store is the member itself. */
  unnoticed(work: (other: Store) => Promise<void>): Promise<void>;
  readonly revokePermission?: () => Promise<void>;
  /** Keeps the member down until `work` has ended. */
  readonly withoutMember?: (work: () => Promise<void>) => Promise<void>;
  /** Gives the program a certificate that the server does not accept, until `work` has ended. */
  readonly withRefusedCertificate?: (work: () => Promise<void>) => Promise<void>;
  /** The directory or address by which a warning names the program's store. */
  readonly location?: string;
}

/** A data directory, and its possible replacements. */
class Directories {
  readonly root: string = mkdtempSync(path.join(tmpdir(), 'quorate-endings-'));
  readonly dir: string = path.join(this.root, 'data');
  readonly moved: string = path.join(this.root, 'moved');
  readonly backup: string = path.join(this.root, 'backup.db');

  constructor(after: After) {
    after(() => rmSync(this.root, { recursive: true, force: true }));
  }

  /** A member stops by itself when its directory is moved. */
  moveAway(): void {
    renameSync(this.dir, this.moved);
  }

  /** Also deletes the backup that a member has rescued, beside which a server refuses to start empty. */
  deleteAll(): void {
    for (const name of readdirSync(this.root)) rmSync(path.join(this.root, name), { recursive: true });
  }

  /** Builds the new directory elsewhere, because a shared store would open a half-finished one. */
  async bringBack(data?: 'restored' | 'empty', member?: RestoredMember): Promise<void> {
    const dir = data === undefined ? this.moved : path.join(this.root, data);
    const identity = member && { name: member.name, members: [member] };
    if (data === 'restored') await restore({ source: readFileSync(this.backup), dir, ...identity });
    if (data === 'empty') await (await open({ dir })).close();
    renameSync(dir, this.dir);
  }
}

async function embedded(after: After): Promise<Way> {
  const directories = new Directories(after);
  const store = await open({ dir: directories.dir });
  after(() => store.close());
  await store.saveSnapshot(directories.backup);

  return {
    store,
    other: store,
    async stopMember(data) {
      directories.moveAway();
      await new Promise<void>((resolve) => void store.executor.onStop(resolve));
      await directories.bringBack(data);
    },
    unnoticed: (work) => work(store),
  };
}

async function shared(after: After): Promise<Way> {
  const directories = new Directories(after);
  const { dir, moved, backup } = directories;
  const first = await open({ dir });
  await first.saveSnapshot(backup);
  await first.close();

  const host = await open({ dir, shared: true });
  const store = await open({ dir, shared: true });
  after(() => Promise.all([store.close(), host.close()]));
  const stop = async (): Promise<void> => {
    directories.moveAway();
    await waitUntil(() => !host.isHost && !store.isHost, 'the member stops');
  };

  return {
    store,
    other: host,
    location: dir,
    async withoutMember(work) {
      await Promise.all([stop(), work()]);
      await directories.bringBack();
    },
    async stopMember(data) {
      await stop();
      await directories.bringBack(data);
    },
    async unnoticed(work) {
      await stop();
      // The moved directory still has the lock file of the member that has stopped.
      const alone = await waitUntil(() => open({ dir: moved }));
      await work(alone);
      await alone.close();
      await directories.bringBack();
    },
  };
}

const PASSWORD = 'a good password';

async function addUsers({ client: { auth } }: ClientStore): Promise<void> {
  for (const user of ['root', 'app']) {
    await auth.addUser(user, PASSWORD);
    await auth.addRole(user);
    await auth.grantRole(user, user);
  }
  await auth.grantPermission('app', 'readwrite', { prefix: 'app/' });
  await auth.enable();
}

/** The server's flags for mutual TLS, and the files of each client. */
function certificatesOf(ca: TestCa) {
  const { certFile: tlsCertFile, keyFile: tlsKeyFile } = ca.issue('server', 'server');
  const flags = { tlsCertFile, tlsKeyFile, tlsCaFile: ca.caFile, tlsClientCertAuth: 'true' };
  const filesOf = (user: string) => {
    const { certFile, keyFile } = ca.issue(user, 'client');
    return { caFile: ca.caFile, certFile, keyFile };
  };
  return { ca, flags, filesOf };
}

async function client(after: After, { hasUsers, hasCertificates }: Needs): Promise<Way> {
  const directories = new Directories(after);
  const tls = hasCertificates ? certificatesOf(new TestCa({ after })) : undefined;
  const [serverAddress = '', raftAddress = ''] = (await freePorts(2)).map((port) => `127.0.0.1:${port}`);
  const place = { serverAddress, raftAddress, raftNodeId: 'a', raftStoreDir: directories.dir };
  const flags = { ...place, ...tls?.flags, raftLeader: 'true', logLevel: 'silent' };
  const parsed = parseConfig({ flags, env: {}, readFile: () => undefined });
  if (!parsed.ok) throw new Error(parsed.errors.join('; '));

  let server: RunningServer = await startServer(parsed.config);
  after(() => server.close());
  await (server.member as MemberStore).saveSnapshot(directories.backup);
  let isReachable = true;
  const link = await Link.to(() => (isReachable ? serverAddress : undefined));
  after(() => link.close());

  if (hasUsers) {
    await using anonymous = await connect(serverAddress);
    await addUsers(anonymous);
  }
  const as = (user: string) => ({
    backoffMaxMs: 200,
    ...(hasUsers && { auth: { user, password: PASSWORD } }),
    ...(tls && { tls: tls.filesOf(user) }),
  });
  const location = link.endpoint.replace('http://', '');
  const scheme = tls ? 'https://' : '';
  const [root, store] = [
    await connect(scheme + serverAddress, as('root')),
    await connect(scheme + location, as('app')),
  ];
  after(() => Promise.all([store.close(), root.close()]));

  return {
    store,
    other: root,
    location,
    async withoutMember(work) {
      await server.close();
      await work();
      server = await startServer(parsed.config);
    },
    async withRefusedCertificate(work) {
      const { cert, key } = new TestCa({ after }, 'former CA').issue('app', 'client');
      tls?.ca.write('app.crt', cert);
      tls?.ca.write('app.key', key);
      link.cut();
      await work();
      tls?.filesOf('app');
    },
    async stopMember(data) {
      directories.moveAway();
      await server.stopped;
      // A server without a volume makes its own directory, and gets its old cluster id.
      if (data === 'empty') directories.deleteAll();
      else await directories.bringBack(data, { name: 'a', peerAddress: raftAddress });
      server = await startServer(parsed.config);
    },
    async unnoticed(work) {
      isReachable = false;
      link.cut();
      await work(root);
      isReachable = true;
    },
    revokePermission: () => root.client.auth.revokeRole('app', 'app'),
  };
}

export const WAYS = { embedded, shared, client } satisfies Record<string, (after: After, needs: Needs) => Promise<Way>>;

export type WayName = keyof typeof WAYS;

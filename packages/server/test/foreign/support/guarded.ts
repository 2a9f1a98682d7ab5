/** Starts Quorate members with TLS and users, for testing third-party clients. */

import type { TestContext } from 'node:test';
import { Client, type ClientStore, connect } from '@quorate/client';
import { type EtcdFlags, EtcdServers, type IssuedFiles, QUORATE_ETCD, TestCa } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';

/** Set the environment variable ETCD to the path of an etcd binary to run the same tests against etcd. */
const { ETCD = '' } = process.env;
const COMMAND = ETCD === '' ? QUORATE_ETCD : [ETCD];
const START_MS = 30_000;
export const PASSWORD = 'battery-staple';

export interface Guarded {
  readonly caFile: string;
  /** URL of a member that authenticates users by password. */
  readonly byPassword: string;
  /** URL of a member that also asks for a client certificate. The certificate's common name identifies the user. */
  readonly byCertificate: string;
  /** Certificate of a user who may read and write the keys under `jobs/`. */
  readonly worker: IssuedFiles;
  /** Certificate of a user who may only read the keys under `jobs/`. */
  readonly viewer: IssuedFiles;
  /** A client store with full permissions, connected to the member at `byCertificate`. */
  readonly store: ClientStore;
}

/** Starts two independent single-member clusters, which are stopped after the test. */
export async function guarded(t: TestContext): Promise<Guarded> {
  const ca = new TestCa(t);
  const server = ca.issue('server', 'server');
  const root = ca.issue('root', 'client');
  const { caFile } = ca;
  const tls = { caFile, certFile: root.certFile, keyFile: root.keyFile };
  const start = async (flags: EtcdFlags): Promise<string> => {
    const files = { 'cert-file': server.certFile, 'key-file': server.keyFile };
    const servers = await EtcdServers.create({ command: COMMAND, scheme: 'https', flags: { ...files, ...flags } });
    t.after(() => servers.stop());
    servers.run(0);
    const [endpoint = ''] = servers.endpoints;
    await addUsers(new Client({ endpoints: [endpoint], tls }));
    return endpoint;
  };
  const [byPassword, byCertificate] = await Promise.all([
    start({}),
    start({ 'trusted-ca-file': caFile, 'client-cert-auth': 'true' }),
  ]);
  const store = await connect({ endpoints: [byCertificate], tls });
  t.after(() => store.close());
  const [worker, viewer] = [ca.issue('worker', 'client'), ca.issue('viewer', 'client')];
  return { caFile, byPassword, byCertificate, worker, viewer, store };
}

async function addUsers(client: Client): Promise<void> {
  const { auth } = client;
  try {
    // The member may still be starting.
    await storeOf(client).kv.put('ready', '', { deadlineMs: START_MS });
    for (const name of ['root', 'worker', 'viewer']) await auth.addUser(name, PASSWORD);
    await auth.grantRole('root', 'root');
    await auth.addRole('works');
    await auth.grantPermission('works', 'readwrite', { prefix: 'jobs/' });
    // Python's etcd3 client stores its locks under /locks/.
    await auth.grantPermission('works', 'readwrite', { prefix: '/locks/' });
    await auth.grantRole('worker', 'works');
    await auth.addRole('views');
    await auth.grantPermission('views', 'read', { prefix: 'jobs/' });
    await auth.grantRole('viewer', 'views');
    await auth.enable();
  } finally {
    await client.close();
  }
}

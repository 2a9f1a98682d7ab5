/** Stores for testing the common interface: an embedded member, clients of Quorate and etcd, and the in-memory test store. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { connect } from '@quorate/client';
import { connect as connectFromBrowser } from '@quorate/client/browser';
import type { Store } from '@quorate/recipes';
import { open } from '@quorate/replica';
import { testStore } from '@quorate/replica/test-store';
import { EtcdServers, QUORATE_ETCD, skipWithoutEtcd } from '@quorate/replica/testing';

export interface Opened {
  readonly store: Store;
  /**
   * A second client of the same store, which plays the role of another process. For an in-process store, this may be the same object as
   * `store`.
   */
  readonly other: Store;
  close(): Promise<void>;
}

export interface StoreKind {
  readonly name: string;
  readonly skip: string | false;
  open(): Promise<Opened>;
}

async function openMember(): Promise<Opened> {
  const dir = mkdtempSync(path.join(tmpdir(), 'quorate-store-'));
  const store = await open({ dir });
  await store.ready();
  const close = async (): Promise<void> => {
    await store.close();
    rmSync(dir, { recursive: true, force: true });
  };
  return { store, other: store, close };
}

export async function openClients(
  command: readonly string[],
): Promise<Opened & { readonly endpoints: readonly string[] }> {
  const servers = await EtcdServers.start({ command });
  const [store, other] = [await connect(servers.endpoints), await connect(servers.endpoints.join(','))];
  const close = async (): Promise<void> => {
    await Promise.all([store.close(), other.close()]);
    await servers.stop();
  };
  return { store, other, close, endpoints: servers.endpoints };
}

/** Opens the browser client in Node.js, which provides every API that the client needs. */
async function openBrowserClients(): Promise<Opened> {
  const servers = await EtcdServers.start({ command: QUORATE_ETCD });
  const addresses = servers.endpoints.map((endpoint) => `http://${endpoint}`);
  const [store, other] = [await connectFromBrowser(addresses), await connectFromBrowser(addresses.join(','))];
  const close = async (): Promise<void> => {
    await Promise.all([store.close(), other.close()]);
    await servers.stop();
  };
  return { store, other, close };
}

export const STORES: readonly StoreKind[] = [
  { name: 'a member in this process', skip: false, open: openMember },
  { name: 'a client of Quorate', skip: false, open: () => openClients(QUORATE_ETCD) },
  { name: "a browser's client of Quorate", skip: false, open: openBrowserClients },
  {
    name: 'a client of etcd',
    skip: skipWithoutEtcd(),
    open: () => openClients(['etcd']),
  },
  {
    name: 'the store for tests',
    skip: false,
    open: () => {
      const store = testStore();
      return Promise.resolve({ store, other: store.another(), close: () => store.close() });
    },
  },
];

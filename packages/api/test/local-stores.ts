/** The stores that need no other program, so that quick tests can use them. stores.ts lists all kinds of store. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import type { Store } from '@quorate/api';
import { open } from '@quorate/library/sharing/open';
import { TestStore, testStore } from '@quorate/member/test-store';
import { freePorts, TestCa, userWorld } from '@quorate/testkit';
import { WITHOUT_SOCKET_FILES } from '@quorate/testkit/common/capabilities';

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

export const PASSWORD = 'a good password';

/** Collects the steps that undo a setup, and runs them in reverse order. */
export class CleanUp {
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

export function kindOf(name: string, mode: Mode, opener: StoreKind['open']): StoreKind {
  const fullName = mode === 'plain' ? name : `${name} ${mode}`;
  return { name: fullName, mode, open: opener, hasServer: false, isVirtual: false, skip: false };
}

export function localStoresIn(mode: Mode): Record<'member' | 'shared' | 'forTests', StoreKind> {
  return {
    member: kindOf('a member in this process', mode, () => openMember(mode)),
    shared: { ...kindOf('a shared directory', mode, () => openShared(mode)), skip: WITHOUT_SOCKET_FILES },
    forTests: { ...kindOf('the store for tests', mode, () => openTestStore(mode)), isVirtual: true },
  };
}

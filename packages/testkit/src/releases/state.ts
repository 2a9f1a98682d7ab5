/**
 * Describes a store's contents as JSON, so that a test can compare what it reads today with what a release read when it
 * was frozen.
 */
import type { ClientStore } from '@quorate/client';
import type { MemberStore } from '@quorate/member';

export interface RecordedState {
  /** Each key's value in Base64, revisions, version and lease. */
  readonly keys: Readonly<Record<string, string>>;
  /** Each lease's granted seconds. */
  readonly leases: Readonly<Record<string, number>>;
  readonly isAuthEnabled: boolean;
  /** Each user's roles. */
  readonly users: Readonly<Record<string, readonly string[]>>;
  /** Each role's permissions. */
  readonly roles: Readonly<Record<string, readonly string[]>>;
}

export interface StateAtRevision {
  readonly revision: number;
  readonly state: RecordedState;
}

/** The file `expected.json` beside a frozen data directory and its backup. */
export interface Expected {
  /** A moment in the middle of the log's tail. */
  readonly earlier: StateAtRevision;
  readonly latest: StateAtRevision;
}

/** A key's TTL also runs while no member does, so it must outlast the tests' use of the files. */
export const CENTURY_MS: number = 100 * 365 * 86_400_000;
export const ROOT_USER = { user: 'root', password: 'the password of root' } as const;
/** A user who may read and write only below `app/`. */
export const APP_USER = { user: 'anna', password: 'the password of anna' } as const;

async function tableOf<Name, Value>(
  names: readonly Name[],
  read: (name: Name) => Promise<Value>,
): Promise<Record<string, Value>> {
  return Object.fromEntries(await Promise.all(names.map(async (name) => [String(name), await read(name)] as const)));
}

export async function momentOf(store: ClientStore | MemberStore): Promise<StateAtRevision> {
  const auth = 'client' in store ? store.client.auth : store.auth;
  const { revision, keyValues } = await store.kv.range({ prefix: '' });
  const keys = keyValues.map(({ key, value, createRevision, modRevision, version, lease }) => [
    key.toString('latin1'),
    [value.toString('base64'), createRevision, modRevision, version, lease].join(' '),
  ]);

  const state: RecordedState = {
    keys: Object.fromEntries(keys) as RecordedState['keys'],
    leases: await tableOf(await store.leases.list(), async (id) => (await store.leases.timeToLive(id)).grantedSeconds),
    isAuthEnabled: (await auth.status()).enabled,
    users: await tableOf(await auth.users(), (user) => auth.rolesOf(user)),
    roles: await tableOf(await auth.roles(), async (role) =>
      (await auth.permissionsOf(role)).map(({ access, key, rangeEnd }) => [access, key, rangeEnd].join(' ')),
    ),
  };
  return { revision, state };
}

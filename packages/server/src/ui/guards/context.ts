/** Builds the context of one call over its door. */
import { onAbort, Store, systemClock } from '@quorate/api';
import type { Cluster, ServedDoor } from '@quorate/replica';
import { clusterThrough, MemberBackend } from '@quorate/replica/serving';
import type { Callers } from '../../auth/callers.js';
import { CLUSTER_CHANGES, intercepted } from '../../http-api/audited.js';
import type { PageCallContext } from '../common/call.js';
import { invalid } from '../common/errors.js';
import { type DoorRules, NO_WRITES, type PageDoor } from './page-door.js';

/** A store over a door. The store ends with the signal. */
export class DoorStore extends Store {
  readonly #backend: MemberBackend;

  constructor(door: ServedDoor, name: string, signal: AbortSignal) {
    const backend = new MemberBackend(door, { clock: systemClock, name });
    super(backend);
    this.#backend = backend;
    onAbort(signal, () => backend.end());
  }

  override async close(): Promise<void> {
    this.#backend.end();
  }
}

export interface ContextParts extends Pick<PageCallContext, 'signal' | 'user' | 'isReadOnly'> {
  readonly door: PageDoor;
  readonly rules: DoorRules;
  /** The member's own interface. */
  readonly cluster: Cluster;
  readonly isOwner: boolean;
  readonly callers: Callers;
}

export function contextOf({ rules, cluster, isOwner, callers, ...plain }: ContextParts): PageCallContext {
  const { door, signal, user } = plain;
  let store: Store | undefined;
  return {
    ...plain,
    get store() {
      store ??= new DoorStore(door, user === undefined ? 'web page' : `web page/${user}`, signal);
      return store;
    },
    cluster: guarded(isOwner ? cluster : clusterThrough(cluster, door), rules),
    demand: (demand) => door.demand(demand),
    hashPassword: async (password) => {
      const result = await callers.hashOf(password);
      if ('refusal' in result) throw invalid(result.refusal);
      return result.hash;
    },
  };
}

/** Refuses or records each change of the membership. */
function guarded(cluster: Cluster, { mayWrite, trail }: DoorRules): Cluster {
  return intercepted(cluster, CLUSTER_CHANGES, async (change, make) => {
    if (!mayWrite) throw NO_WRITES;
    return await (trail?.around(change, make()) ?? make());
  });
}

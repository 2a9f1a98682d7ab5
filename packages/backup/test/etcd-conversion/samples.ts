/** Seeded stores, and their files in etcd's format. */

import { META } from '@quorate/etcd-files/bolt-format';
import { nodePlatform } from '@quorate/io/node';
import { EMPTY_CONFIG } from '@quorate/raft';
import { MemberList, ReplicatedState } from '@quorate/replica';
import { StateMachine } from '@quorate/state-machine';
import { SINCE } from '@quorate/state-machine/model/features';
import { apply, del, put, txn } from '@quorate/testkit/common/store';
import { etcdDatabaseOf } from '../../src/etcd-conversion/to-etcd.js';

export const IDS = { clusterId: 7, memberId: 8 };

/** Returns a function that draws whole numbers below its argument. */
export function randomOf(seed: number): (bound: number) => number {
  let state = Math.imul(seed, 0x9e3779b9) | 1;
  return (bound) => {
    state ^= state << 13;
    state ^= state >>> 17;
    state ^= state << 5;
    return (state >>> 0) % bound;
  };
}

export function change(store: StateMachine, random: (bound: number) => number): void {
  const key = (): string => `k${'\xff\0x'[random(3)]}${random(40)}`;
  const value = (): string => 'v'.repeat(random(50) === 0 ? random(40_000) : random(300));
  const lease = BigInt(random(9) - 2) * 0x0fff_ffff_ffff_fff1n;
  const changes = [
    () => put(key(), value()),
    () => put(key(), value()),
    () => put(key(), value(), { lease }),
    () => txn([], [put(key(), value()), del(key()), put(key(), '')]),
    () => del(key(), random(8) === 0 ? key() : undefined),
    () => ({ kind: 'lease-grant', lease, ttlSeconds: 1 + random(100), timeMs: 0 }) as const,
    () => (random(6) === 0 ? ({ kind: 'lease-revoke', lease } as const) : put(key(), value())),
    () => (random(20) === 0 ? ({ kind: 'compact', revision: store.revision - random(20) } as const) : del(key())),
  ];
  apply(store, (changes[random(changes.length)] as (typeof changes)[number])());
}

export function sampleState(seed: number, changes: number): ReplicatedState {
  const store = new StateMachine(nodePlatform);
  store.raiseClusterVersion(SINCE.revisionDates);
  const random = randomOf(seed);
  for (const operation of [
    { change: 'add-role', role: 'app' },
    { change: 'grant-permission', role: 'app', type: 'read', key: 'k', rangeEnd: '\0' },
    { change: 'add-user', user: 'root', passwordHash: '$2a$04$hash' },
    { change: 'add-user', user: 'robot', passwordHash: '' },
    { change: 'grant-role', user: 'robot', role: 'app' },
  ] as const) {
    apply(store, { kind: 'auth', ...operation });
  }
  for (let count = 0; count < changes; count++) change(store, random);
  return new ReplicatedState(nodePlatform, store, new MemberList(), { index: 9, term: 2, config: EMPTY_CONFIG });
}

/** Returns the database without its appendix, as etcd would hand it back. */
export function plainDatabaseOf(state: ReplicatedState): Buffer {
  const file = Buffer.concat([...etcdDatabaseOf(IDS, state.freeze())]);
  return file.subarray(0, Number(file.readBigUInt64LE(META.pages)) * file.readUInt32LE(META.pageBytes));
}

/**
 * Compares a member's state with a later state of the same log, whose hashes are not comparable because their indexes
 * differ. Data that no entry in between has changed must be the same in both.
 */

import type { Platform } from '@quorate/io';
import { type AuthState, EVERY_KEY_FROM, type KeyValue, rangeOf, type StateMachine } from '@quorate/state-machine';

/** Cost of one slice, in the steps of a range walk. A slice takes a few milliseconds. */
const SLICE_WORK = 2_048;
const VALUE_BYTES_PER_WORK = 512;

interface State {
  readonly store: StateMachine;
  readonly appliedIndex: number;
}

/**
 * Yields after each slice, and returns a description of the first difference, if any. `own` may apply entries between
 * slices.
 */
export function* findContradiction(
  own: State,
  offered: State,
  platform: Platform,
): Generator<void, string | undefined> {
  const [earlier, later] = [own.store, offered.store];
  while (own.appliedIndex <= offered.appliedIndex) {
    const { revision } = earlier;
    if (revision > later.revision) return `the snapshot ends at revision ${later.revision}`;

    const slices = keyContradiction(earlier, later, platform);
    while (earlier.revision === revision) {
      const { done, value } = slices.next();
      if (done === true) return value ?? authContradiction(earlier.auth, later.auth);
      yield;
      if (own.appliedIndex > offered.appliedIndex) return undefined;
    }
  }
  return undefined;
}

/**
 * Compares the keys of both stores. If its history is compacted, `later` cannot tell a deleted key from a lost one, and
 * has no old value of a key that was written since.
 */
function* keyContradiction(
  earlier: StateMachine,
  later: StateMachine,
  platform: Platform,
): Generator<void, string | undefined> {
  const { revision, keyCount } = earlier;
  // A new member has nothing to compare, and should not wait for a walk over all keys.
  if (revision === 1) return undefined;

  const hasHistory = later.compactRevision <= revision;
  const walk = later.walkRange(rangeOf('\0', EVERY_KEY_FROM, hasHistory ? { revision } : { maxModRevision: revision }));
  if ('kind' in walk) return undefined;

  let valueWork = 0;
  for (let sliceEnd = SLICE_WORK; !walk.isDone; ) {
    if (walk.step()) {
      const theirs = walk.keyValue();
      // The log must not show a key's name or value.
      if (!isSame(earlier.get(theirs.key), theirs, platform)) {
        return `the write at revision ${theirs.modRevision} differs`;
      }
      valueWork += theirs.value.length / VALUE_BYTES_PER_WORK;
    }

    if (walk.work + valueWork < sliceEnd) continue;
    sliceEnd = walk.work + valueWork + SLICE_WORK;
    yield;
  }

  return hasHistory && walk.count !== keyCount
    ? `the snapshot is missing keys that existed at revision ${revision}`
    : undefined;
}

function isSame(ours: KeyValue | undefined, theirs: KeyValue, platform: Platform): boolean {
  return (
    ours?.modRevision === theirs.modRevision &&
    ours.createRevision === theirs.createRevision &&
    ours.version === theirs.version &&
    ours.lease === theirs.lease &&
    platform.crc32(ours.value, 0) === platform.crc32(theirs.value, 0)
  );
}

function authContradiction(earlier: AuthState, later: AuthState): string | undefined {
  const differs =
    earlier.revision === later.revision
      ? describeAuth(earlier) !== describeAuth(later)
      : earlier.revision > later.revision;
  const hasOtherHash = [...earlier.users.values()].some(({ name, passwordRevision, passwordHash }) => {
    const theirs = later.users.get(name);
    return theirs?.passwordRevision === passwordRevision && theirs.passwordHash !== passwordHash;
  });
  return differs || hasOtherHash ? 'the users or roles differ' : undefined;
}

function describeAuth({ users, roles }: AuthState): string {
  const rows = [
    ...[...users.values()].map((user) => ['user', user.name, user.passwordHash, user.roles]),
    ...[...roles.values()].flatMap(({ name, permissions }) =>
      permissions.map(({ type, key, rangeEnd }) => ['permission', name, type, key, rangeEnd]),
    ),
  ];
  return rows
    .map((row) => JSON.stringify(row))
    .toSorted()
    .join();
}

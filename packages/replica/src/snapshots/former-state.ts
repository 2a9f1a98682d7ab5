/**
 * Saves a member's state before a snapshot that contradicts it replaces it [V7]. Nothing says which of the two is
 * right, and the member may hold the last intact state. The file has the format of a snapshot. Earlier files are kept,
 * because they may hold correct values that the member has since lost.
 */
import type { Disk, DiskDone, Platform } from '@quorate/io';
import { type ClusterAndMemberIds, type DiskStep, inOrder, SYNC_BYTES, TEMPORARY_SUFFIX } from '@quorate/wal';
import { framedState } from '../state/framed-state.js';
import type { FrozenState } from '../state/replicated-state.js';

const TEMPORARY = `former-state.db${TEMPORARY_SUFFIX}`;

/**
 * Whether a file name is that of a saved state. These files are not in `former-data`, because a repair deletes that
 * directory.
 */
export function isFormerState(name: string): boolean {
  return /^former-state(?:-\d+)?\.db$/.test(name);
}

export function unusedFormerStateName(disk: Disk): string {
  const names = disk.list('');
  let name = 'former-state.db';
  for (let number = 2; names.includes(name); number += 1) name = `former-state-${number}.db`;
  return name;
}

/**
 * Returns whether a saved state exists, and removes a partial file left by a crash. If the removal fails, the next
 * start tries again.
 */
export function recoverFormerStates(disk: Disk): boolean {
  const names = disk.list('');
  if (names.includes(TEMPORARY)) disk.remove(TEMPORARY, () => {});
  return names.some(isFormerState);
}

export interface FormerStateOptions {
  readonly disk: Disk;
  readonly platform: Platform;
  readonly ids: ClusterAndMemberIds;
  readonly name: string;
}

/**
 * Releases `state` at the end. Once `isWanted` returns false, no further disk operation begins, and `done` is not
 * called.
 */
export function saveFormerState(
  { disk, platform, ids, name }: FormerStateOptions,
  state: FrozenState,
  isWanted: () => boolean,
  done: DiskDone,
): void {
  const pieces = framedState(platform, ids, state.metadata, state.chunks());
  let offset = 0;
  let syncedBytes = 0;

  const whileWanted =
    (step: DiskStep): DiskStep =>
    (next) =>
      isWanted() ? step(next) : state.release();

  const writeRest: DiskStep = whileWanted((next) => {
    const { value: piece } = pieces.next();
    if (piece === undefined) return next(undefined);

    const at = offset;
    const written: DiskDone = (error) => (error === undefined ? writeRest(next) : next(error));
    offset += piece.length;
    if (offset - syncedBytes < SYNC_BYTES) return disk.write(TEMPORARY, at, [piece], written);
    syncedBytes = offset;
    disk.writeSynced(TEMPORARY, at, [piece], written);
  });

  const steps: readonly DiskStep[] = [
    (next) => disk.create(TEMPORARY, 0, next),
    writeRest,
    (next) => disk.sync(TEMPORARY, next),
    (next) => disk.rename(TEMPORARY, name, next),
    (next) => disk.syncDirectory('', next),
  ];

  inOrder(steps.map(whileWanted), (error) => {
    state.release();
    if (!isWanted()) return;
    if (error === undefined) done(undefined);
    // The partial file may have filled the disk.
    else disk.remove(TEMPORARY, () => done(error));
  });
}

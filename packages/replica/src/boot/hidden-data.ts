/** Refuses a new store in a directory that has another store's data, because the empty store would hide that data. */
import { type Disk, DiskError } from '@quorate/io';
import { IDENTITY_FILE, WAL_DIRECTORY } from '@quorate/wal';
import { StartRefused } from './boot-steps.js';

/**
 * The subdirectory in which a repair or a rejoin keeps the member's own old files, until the next one. It lies inside
 * the data directory, which may be a mount point.
 */
export const FORMER_DATA = 'former-data';

const ETCD_DATA_MESSAGE =
  "the data directory holds etcd's data (member/snap/db or member/wal): Quorate cannot start from it, and starting " +
  'with an empty store would hide it. Restore it into another directory with `quorate snapshot restore`, or copy it ' +
  'from the running etcd with `quorate migrate` (docs/operating/moving-from-etcd.md)';

function holds(disk: Disk, dir: string, name: string): boolean {
  try {
    return disk.list(dir).includes(name);
  } catch (error) {
    // A plain file cannot be listed, and neither can a `lost+found` that belongs to root.
    if (error instanceof DiskError) return false;
    throw error;
  }
}

export function refuseToHideData(disk: Disk): void {
  // `mv data /mnt/disk` puts the store one level down if /mnt/disk exists.
  const isStore = (dir: string): boolean => holds(disk, dir, IDENTITY_FILE) && holds(disk, dir, WAL_DIRECTORY);
  const inner = disk.list('').find((name) => name !== FORMER_DATA && isStore(name));
  if (inner !== undefined) {
    throw new StartRefused(
      `the data directory has no store, but its subdirectory ${JSON.stringify(inner)} has one: use that subdirectory. ` +
        'For a new store, choose another directory, or move that subdirectory away',
    );
  }

  if (holdsEtcdData(disk)) throw new StartRefused(ETCD_DATA_MESSAGE);
}

function holdsEtcdData(disk: Disk): boolean {
  try {
    // The data directory may also point directly at etcd's `member` subdirectory.
    return disk.list('member').includes('wal') || ['member/snap', 'snap'].some((dir) => disk.list(dir).includes('db'));
  } catch (error) {
    // A plain file named `member` cannot be listed.
    if (error instanceof DiskError && error.code === 'io') return false;
    throw error;
  }
}

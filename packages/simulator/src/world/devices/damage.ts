/**
 * Corrupts the durable data of a stopped member. On restart, the member must either reject its data directory or
 * recover everything that it had considered durable (the check named `kept promises`).
 *
 * This file injects only damage that a member can detect, such as a flipped bit anywhere. A member cannot detect the
 * loss of the log's last frames, because the log then looks as if they had never been written. The last log segment is
 * therefore never deleted on its own, and its sectors are never zeroed.
 */
import type { MemoryDisk } from '@quorate/io/virtual';
import type { Stream } from '../random.js';

export type DamageKind = 'lost-log' | 'lost-segment' | 'bit-rot';

export interface Damage {
  /** Description of the damage, for the event log. */
  readonly description: string;
  readonly mustBeRefused: boolean;
}

const IDENTITY_FILE = 'identity.json';
/** Probability that bit rot zeroes a whole sector instead of flipping a bit. */
const SECTOR_CHANCE = 0.3;
/**
 * Probability that the damage hits the last END_BYTES bytes of the log. Damage there is the hardest to detect: it looks
 * like an unfinished write, because no later frame proves that the write was completed.
 */
const END_CHANCE = 0.4;
const END_BYTES = 64;
/** Maximum number of attempts to find a nonzero byte to corrupt. Most of a file may be unwritten zeros. */
const TRIES = 20;

/** Corrupts the disk and describes the damage. Returns undefined if there is nothing to corrupt. */
export function damageDisk(disk: MemoryDisk, kind: DamageKind, random: Stream): Damage | undefined {
  const segments = filesOf(disk, 'wal').filter((path) => isSegmentUsed(disk, path));
  if (segments.length === 0) return undefined;
  if (kind === 'bit-rot') return injectBitRot(disk, segments, random);
  if (kind === 'lost-log') {
    for (const path of filesOf(disk, 'wal')) disk.loseFile(path);
    return { description: 'its log is lost', mustBeRefused: true };
  }
  if (segments.length < 2) return undefined;
  const path = segments[random.integer(segments.length - 1)] as string;
  disk.loseFile(path);
  return { description: `${path} is lost`, mustBeRefused: false };
}

function injectBitRot(disk: MemoryDisk, segments: readonly string[], random: Stream): Damage | undefined {
  const snapshots = filesOf(disk, 'snapshots').filter((path) => path.endsWith('.snap'));
  const losing = [...segments.slice(0, -1), ...snapshots];
  if (losing.length > 0 && random.chance(SECTOR_CHANCE)) {
    const path = random.pick(losing);
    const offset = random.integer(disk.size(path));
    disk.loseSector(path, offset);
    return { description: `${path} reads as zeros around byte ${offset}`, mustBeRefused: false };
  }

  if (random.chance(END_CHANCE)) return flipBitNearEnd(disk, segments.at(-1) ?? '', random);
  const path = random.pick([
    ...segments,
    ...snapshots,
    ...(disk.list('').includes(IDENTITY_FILE) ? [IDENTITY_FILE] : []),
  ]);
  if (path === undefined || disk.size(path) === 0) return undefined;

  let offset = random.integer(disk.size(path));
  for (let i = 0; i < TRIES && disk.read(path, offset, 1)[0] === 0; i += 1) offset = random.integer(disk.size(path));
  disk.flipBit(path, offset, random.integer(8));
  return { description: `a bit of byte ${offset} of ${path} has flipped`, mustBeRefused: false };
}

function flipBitNearEnd(disk: MemoryDisk, path: string, random: Stream): Damage {
  const bytes = disk.read(path, 0, disk.size(path));
  let end = bytes.length;
  while (end > 1 && bytes[end - 1] === 0) end -= 1;
  const offset = end - 1 - random.integer(Math.min(end, END_BYTES));
  disk.flipBit(path, offset, random.integer(8));
  return {
    description: `a bit of byte ${offset} of ${path}, whose last byte is ${end - 1}, has flipped`,
    mustBeRefused: false,
  };
}

function filesOf(disk: MemoryDisk, folder: string): readonly string[] {
  return disk.list(folder).map((name) => `${folder}/${name}`);
}

/** Whether the log segment has been written to. A preallocated, unused segment contains only zeros. */
function isSegmentUsed(disk: MemoryDisk, path: string): boolean {
  return disk.read(path, 0, 4).some((byte) => byte !== 0);
}

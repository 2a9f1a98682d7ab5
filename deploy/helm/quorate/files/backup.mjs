// Saves the cluster to a new file. Old files make room for it, but the newest one stays until its successor is
// complete.
//
//   node backup.mjs <directory> <files to keep> [--first]
import { spawnSync } from 'node:child_process';
import { readdirSync, rmSync, statfsSync, statSync } from 'node:fs';

const [folder, keep, flag] = process.argv.slice(2);
const name = `quorate-${new Date().toISOString().slice(0, 19).replaceAll(':', '-')}.db`;
const BACKUP = /^quorate-[\d-]+T[\d-]+\.db$/;
// A job that was killed leaves such a file behind.
const UNFINISHED = /^\.quorate-[\d-]+T[\d-]+\.db\.\d+\.part$/;

/** Returns the paths of the matching files, oldest first. */
function files(pattern) {
  const names = readdirSync(folder).filter((file) => pattern.test(file));
  return names.toSorted().map((file) => `${folder}/${file}`);
}

/** Returns false if only the newest backup is left. */
function removeOldest() {
  const [oldest, ...newer] = files(BACKUP);
  if (newer.length === 0) return false;
  process.stderr.write(`removing ${oldest} to make room: the volume is too small for ${keep} backups\n`);
  rmSync(oldest);
  return true;
}

function hasRoomForAnother() {
  const newest = files(BACKUP).at(-1);
  const { bavail, bsize } = statfsSync(folder);
  return newest === undefined || bavail * bsize >= statSync(newest).size;
}

// A release that is installed again is empty until its restore. Its first backup must not displace the file that the
// restore needs.
if (flag === '--first' && files(BACKUP).length > 0) process.exit(0);
for (const file of files(UNFINISHED)) rmSync(file);
while (!hasRoomForAnother() && removeOldest());
for (;;) {
  const options = { encoding: 'utf8', stdio: ['ignore', 'inherit', 'pipe'] };
  const { status, stderr, error } = spawnSync('quorate', ['snapshot', 'save', `${folder}/${name}`], options);
  if (error !== undefined) throw error;
  process.stderr.write(stderr);
  if (status === 0) break;
  // The data may have grown since the newest backup. No other failure costs a backup.
  if (!/\b(?:ENOSPC|EDQUOT)\b/.test(stderr) || !removeOldest()) process.exit(1);
}
for (const old of files(BACKUP).slice(0, -Number(keep))) rmSync(old);

/** Mutants that make a backup lose moments, or give wrong ones, while an operator makes mistakes. */
import { backupTest, inBackup, type Mutant } from '../mutant.js';

const found = {
  bug: 'own',
  kind: 'safety',
  test: 'packages/simulator/dist/test/operator-run.slow.test.js',
  outOfReach: 'these runs have no bucket; runs with an operator of backups are in that test',
} as const;

export const backups: readonly Mutant[] = [
  {
    ...found,
    name: 'prunes-inside-the-window',
    planted: 'prune: a replaced timeline is deleted although retention still covers its moments',
    edits: [
      inBackup(
        'retention',
        'const ids = timelinesReplacedBefore(catalog, startMs);',
        'const ids = timelinesReplacedBefore(catalog, nowMs);',
      ),
    ],
  },
  {
    ...found,
    name: 'old-copy-supersedes-backup',
    planted: 'restore: the timeline of an old copy of the disks replaces its parent, although nobody has chosen it',
    edits: [inBackup('read/lineage', 'parent.notes.autoBranches.includes(child.id)', 'false')],
  },
  {
    bug: 'own',
    kind: 'liveness',
    name: 'locked-bucket-stops-uploads',
    planted: 'upload: a refused repetition fails although the bucket has the same bytes',
    test: backupTest('upload/refusing-buckets.slow'),
    outOfReach: 'these runs have no bucket',
    edits: [inBackup('format/archive', 'Buffer.compare(stored, bytes) !== 0', 'true')],
  },
  {
    bug: 'own',
    kind: 'liveness',
    name: 'retention-waits-for-space',
    planted: 'retention: a new leader deletes nothing until a full bucket has taken its note',
    test: backupTest('upload/refusing-buckets.slow'),
    outOfReach: 'a simulated bucket gets room again by itself',
    edits: [inBackup('upload/uploader', 'state.retention.poll();', '')],
  },
];

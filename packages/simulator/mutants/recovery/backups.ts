/** Mutants that make a backup lose moments, or give wrong ones, while an operator makes mistakes. */
import { inArchive, type Mutant } from '../mutant.js';

const found = {
  bug: 'own',
  kind: 'safety',
  test: 'packages/simulator/dist/test/operator-run.test.js',
  outOfReach: 'these runs have no bucket; runs with an operator of backups are in that test',
} as const;

export const backups: readonly Mutant[] = [
  {
    ...found,
    name: 'prunes-inside-the-window',
    planted: 'prune: a replaced timeline is deleted although retention still covers its moments',
    edits: [
      inArchive(
        'retention',
        'const ids = replacedBefore(catalog, startMs);',
        'const ids = replacedBefore(catalog, nowMs);',
      ),
    ],
  },
  {
    ...found,
    name: 'old-copy-supersedes-backup',
    planted: 'restore: the timeline of an old copy of the disks replaces its parent, although nobody has chosen it',
    edits: [inArchive('read/lineage', 'parent.notes.unchosen.includes(child.id)', 'false')],
  },
];

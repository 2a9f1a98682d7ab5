/**
 * Changes of users and roles do not raise the revision, so a restore to a revision could undo one unnoticed. This file
 * warns of that.
 */

import { nodePlatform } from '@quorate/io/node';
import { containsCommand } from '@quorate/replica';
import { tryDecodeCommand } from '@quorate/state-machine';
import { ArchiveError, BucketError } from '../common/errors.js';
import type { Moment } from '../common/moment.js';
import type { RestoreReader } from '../read/restore-reader.js';

const ADVICE = 'Restore with --at or --latest, or check the users before clients connect';
const CHANGES_SHOWN_MAX = 5;

/**
 * Returns a warning if users or roles changed after `moment`, and before the log's next time mark with a higher
 * revision.
 */
export async function omittedAuthChangeWarnings(reader: RestoreReader, moment: Moment): Promise<readonly string[]> {
  const changes = new Set<string>();
  try {
    for await (const { data } of reader.entriesAtRevision(moment)) {
      const operation = containsCommand(data) ? tryDecodeCommand(nodePlatform, data)?.operation : undefined;
      if (operation?.kind !== 'auth') continue;
      const name = 'user' in operation ? operation.user : 'role' in operation ? operation.role : undefined;
      changes.add(name === undefined ? operation.change : `${operation.change} ${JSON.stringify(name)}`);
    }
  } catch (error) {
    // Damage after the moment is often the very reason for this restore, and must not stop it.
    if (!(error instanceof ArchiveError || error instanceof BucketError)) throw error;
    changes.add('any changes in an unreadable file');
  }

  if (changes.size === 0) return [];
  const more = changes.size > CHANGES_SHOWN_MAX ? ` and ${changes.size - CHANGES_SHOWN_MAX} more` : '';
  const list = `${[...changes].slice(0, CHANGES_SHOWN_MAX).join(', ')}${more}`;
  return [`restoring revision ${moment.revision} omits later changes to users and roles: ${list}. ${ADVICE}`];
}

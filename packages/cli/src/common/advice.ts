/** Hints for etcd error messages that do not tell the user what to do. */
import { NO_LEADER, printable, QUOTA_REMEDY } from '@quorate/server/common';

const ADVICE: ReadonlyMap<string, string> = new Map([
  [NO_LEADER.title, NO_LEADER.remedy],
  [
    'request is too large',
    'requests are limited to 1572864 bytes (or --max-request-bytes for quorate-etcd): split larger values into parts',
  ],
  ['mvcc: database space exceeded', `the store has reached its quota: ${QUOTA_REMEDY}`],
  [
    'mvcc: required revision has been compacted',
    'QUORATE_HISTORY_KEEP controls how long revisions stay readable (in etcd, --auto-compaction-retention)',
  ],
  ['rpc not supported for learner', 'this member is a learner: connect to another member'],
]);

/** The message without etcd's prefix, safe for a terminal. */
export function plainMessage(message: string): string {
  return printable(message.replace(/^etcdserver: /, ''));
}

/** The message, followed by its advice if there is one. */
export function withAdvice(message: string): string {
  const plain = plainMessage(message);
  for (const [words, advice] of ADVICE) {
    if (plain === words || plain.endsWith(`: ${words}`)) return `${plain}: ${advice}`;
  }
  return plain;
}

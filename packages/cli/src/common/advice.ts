/** Hints for etcd error messages that do not tell the user what to do. */
import { printable } from '@quorate/server/common/printable';

const MAJORITY_ADVICE =
  'less than a majority of the members is running, or an election is under way (`quorate status` shows the members). ' +
  'If the others are lost for good, save a snapshot from a remaining member with --stale and restore it, or let that member continue alone (docs/operating/lost-majority.md)';

const ADVICE: ReadonlyMap<string, string> = new Map([
  ['no leader', MAJORITY_ADVICE],
  [
    'request is too large',
    'a request may have at most 1572864 bytes, or the value of --max-request-bytes (quorate-etcd): store larger values in parts',
  ],
  [
    'mvcc: database space exceeded',
    'the store has reached its quota: delete keys or compact, or raise QUORATE_QUOTA_BYTES (--quota-backend-bytes of quorate-etcd)',
  ],
  ['rpc not supported for learner', 'this member is a learner: ask another one'],
]);

/** The message without etcd's prefix, safe for a terminal. */
export function plainMessage(message: string): string {
  return printable(message.replace(/^etcdserver: /, ''));
}

/** The message, followed by its advice if there is one. */
export function withAdvice(message: string): string {
  const plain = plainMessage(message);
  for (const [words, advice] of ADVICE)
    if (plain === words || plain.endsWith(`: ${words}`)) return `${plain}: ${advice}`;
  return plain;
}

/**
 * The exit code of a failed request. Groups of commands give different codes for the same error, and scripts rely on
 * each.
 */
import type { ErrorKind, StoreError } from '@quorate/client';
import { EXIT, type ExitCode } from '../common/io.js';

/**
 * Selects the rules for exit codes: `once` for singleCall(), `admin` for clientFailure(), and `backup` for choosing the
 * member to back up.
 */
export type CommandGroup = 'store' | 'once' | 'admin' | 'backup' | 'http';

type Failure = Partial<Pick<StoreError, 'refusal' | 'outcome' | 'grpcName'>> & { kind: ErrorKind; status?: number };
type Cause = NonNullable<Failure[Exclude<keyof Failure, 'kind'>]> | 'any';

/** The first matching row wins. If none matches, the error's `kind` decides. */
const EXIT_CODES: readonly (readonly [CommandGroup, readonly Cause[], ExitCode | 'by kind'])[] = [
  // The member has not begun the request, so singleCall() may send even a write to the next one.
  [
    'once',
    ['NoLeader', 'NoRoom', 'Starting', 'TooManyRequests', 'RateLimited', 'NotSupportedForLearner'],
    EXIT.unavailable,
  ],
  // A limit, such as that of failed logins, and a corruption alarm refuse the request permanently.
  ['once', ['RESOURCE_EXHAUSTED', 'DATA_LOSS'], EXIT.failed],
  ['admin', ['invalid'], EXIT.usage],
  ['admin', ['UNAVAILABLE'], 'by kind'],
  ['admin', ['any'], EXIT.failed],
  ['backup', ['UNAVAILABLE', 'DEADLINE_EXCEEDED'], EXIT.unavailable],
  ['backup', ['any'], EXIT.failed],
  ['http', [404], EXIT.notFound],
  ['http', [502, 504], 'by kind'],
  ['http', ['any'], EXIT.failed],
];

export function exitCodeOf(group: CommandGroup, { kind, refusal, outcome, grpcName, status }: Failure): ExitCode {
  const found = [refusal, outcome, grpcName, status, 'any'];
  const row = EXIT_CODES.find(([of, causes]) => of === group && causes.some((cause) => found.includes(cause)));
  if (row !== undefined && row[2] !== 'by kind') return row[2];
  if (kind === 'unavailable') return EXIT.unavailable;
  return kind === 'outcome-unknown' ? EXIT.unknown : EXIT.failed;
}

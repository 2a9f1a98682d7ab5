/** Finds the revision that `--revision` or `--at` names. */
import { CliFailure, EXIT } from '../common/io.js';
import { formatLocalTime } from '../common/time-option.js';
import type { CommandContext } from '../connection/client-command.js';
import type { PointInTimeOptions } from './past-options.js';

/** The cluster's history does not have the state of that time. */
export class BeforeHistoryFailure extends CliFailure {}

/** Thrown if the member reports that a wrong clock has made its revisions' timestamps unreliable. */
export class WrongClockFailure extends CliFailure {}

interface RevisionResponse {
  readonly error?: unknown;
  readonly revision?: unknown;
  readonly earliestMs?: unknown;
}

/** Rounds down to the second, the resolution of revisions' timestamps. */
export function floorToSecond(dateMs: number): number {
  return dateMs - (dateMs % 1000);
}

/**
 * Refuses a time after the last write in a file. The file does not record when it was saved, so the store may have
 * changed between that write and that time. If that write has no date, no time is known to be in the file.
 */
export function requireTimeInFile(at: number, writtenMs: number | undefined): void {
  if (writtenMs === undefined) {
    const problem = 'this copy records no time for its last write, so it may lack writes from before your time';
    throw new CliFailure(EXIT.failed, `${problem}: use --revision, or a newer file. etcd's files record no times`);
  }
  if (floorToSecond(at) <= writtenMs) return;
  const problem = `the file ends at ${formatLocalTime(writtenMs)}, and may lack writes from before ${formatLocalTime(floorToSecond(at))}`;
  throw new CliFailure(EXIT.failed, `${problem}: omit --at for this file's last state, or use a newer file`);
}

/**
 * Resolves `--revision` or `--at` to a revision; undefined if neither is given. For `--at`, prints the parsed time and
 * its revision on standard error.
 */
export async function resolveRevision(
  context: CommandContext,
  { revision, at }: PointInTimeOptions,
): Promise<number | undefined> {
  if (at === undefined) return revision;
  if (context.offline !== undefined) requireTimeInFile(at, context.offline.writtenMs);

  const moment = formatLocalTime(floorToSecond(at));
  const { errorTextOf, request } = await import('../connection/http.js');
  const response = await request(context, { method: 'GET', path: `/cluster/revision?at=${at}` });
  const { revision: found, earliestMs, error } = fieldsOf(response.body);
  if (response.status === 200 && typeof found === 'number') {
    context.io.err(`at ${moment}: revision ${found}\n`);
    return found;
  }

  if (typeof earliestMs === 'number') {
    throw new BeforeHistoryFailure(
      EXIT.failed,
      `the history does not go back to ${moment}: it begins at ${formatLocalTime(earliestMs)}`,
    );
  }
  if (error === 'forced') throw new BeforeHistoryFailure(EXIT.failed, errorTextOf(response));

  // etcd has no such route, and a proxy in front of it may respond with a page of its own.
  const reason = [200, 404].includes(response.status)
    ? `--at requires Quorate: this server does not report revision timestamps (HTTP ${response.status})`
    : errorTextOf(response);
  const Failure = error === 'wrong-clock' ? WrongClockFailure : CliFailure;
  throw new Failure(EXIT.failed, response.status === 401 ? reason : `${reason}; use --revision`);
}

function fieldsOf(body: string): RevisionResponse {
  try {
    return { ...JSON.parse(body) };
  } catch {
    return {};
  }
}

/** `quorate check`: compares the data of all members now. */
import type { CheckStatus } from '@quorate/member';
import { checkProblems, MEMBER_DIFFERS_PAGE, memberIdText, printable } from '@quorate/server/common';
import { CliFailure, EXIT, print, table } from '../common/io.js';
import { withProgress } from '../common/progress.js';
import { formatLocalTime } from '../common/time-option.js';
import type { CommandContext } from '../connection/client-command.js';
import { requestOrThrow } from '../connection/http.js';

export async function check(context: CommandContext): Promise<void> {
  // The call may be repeated, because a member that turns out to differ may stop before it responds.
  const call = { method: 'POST', path: '/cluster/check', isRepeatable: true } as const;
  const body = await withProgress(context.io, { label: 'comparing the members' }, () => requestOrThrow(context, call));
  const status = JSON.parse(body) as CheckStatus;

  const rows = status.members.map(({ id, name, result, hash }) => [
    memberIdText(id),
    name,
    hash?.toString(16).padStart(8, '0') ?? '-',
    result.replace('-', ' '),
  ]);
  const isEqual = status.result === 'equal';
  const summary = isEqual ? `all ${rows.length} members are equal at revision ${status.revision}\n` : '';
  print(
    context.io,
    context,
    status,
    table([['ID', 'NAME', 'HASH', 'RESULT'], ...rows]) + summary + copiedStateNote(status),
  );

  if (!isEqual) {
    throw new CliFailure(status.result === 'different' ? EXIT.failed : EXIT.unavailable, failureMessage(status));
  }
}

/**
 * Explains why equal hashes form no majority: members that copied their state from one source count as one witness (one
 * vote). Healthy clusters are often such copies too, so the note appears only on a mismatch.
 */
export function copiedStateNote({
  result,
  members,
  witnesses,
}: Pick<CheckStatus, 'result' | 'members' | 'witnesses'>): string {
  const hashes = members.flatMap(({ hash }) => hash ?? []);
  if (result !== 'different' || witnesses !== 1 || new Set(hashes).size === hashes.length) return '';
  return 'the members with matching hashes may have copied the same damaged state, so a match does not prove that their data is correct\n';
}

function failureMessage(status: CheckStatus): string {
  if (status.members.length < 2) return 'not checked: this cluster has one member, so there is nothing to compare';
  const problems = checkProblems(status).map(({ title, remedy }) => `${title}: ${remedy}`);
  const undecided = `the members differ, and no majority agrees: the CORRUPT alarm is active (${MEMBER_DIFFERS_PAGE})`;
  return printable(problems.length > 0 ? problems.join('; ') : undecided);
}

/** Formats the latest consistency check for `quorate status`. */
export function formatLastCheck({ result, dateMs, equalDateMs, revision }: CheckStatus): string {
  const line = `last check: ${result.replace('-', ' ')}, at revision ${revision}, ${formatLocalTime(dateMs, 'seconds')}`;
  if (result === 'equal') return line;
  return `${line}; last equal: ${equalDateMs === undefined ? 'never' : formatLocalTime(equalDateMs, 'seconds')}`;
}

/** The problems of continuous backup that members' statuses reveal, and a summary of a backup without problems. */
import type { BackupStatus, MemberStatus } from '@quorate/member';
import type { Problem } from './problems.js';

type MemberBackupStatus = Pick<MemberStatus, 'name' | 'role' | 'backup'>;

/** Followers repeat the leader's problems, so equal problems are given once. */
export function backupProblems(views: readonly MemberBackupStatus[]): readonly Problem[] {
  const backups = views.flatMap(({ backup }) => backup ?? []);
  if (backups.length === 0) return [];

  const without = views.filter(({ backup }) => backup === undefined).map(({ name }) => name);
  const problems = backups.flatMap(({ url, state, problem, warning }) => [
    ...(problem === undefined ? [] : [{ title: `backup to ${url} is ${state}`, remedy: problem }]),
    ...(warning === undefined ? [] : [{ title: `backup to ${url}`, remedy: warning }]),
  ]);
  if (without.length > 0) {
    problems.push({
      title: `no backup settings at ${without.join(', ')}`,
      remedy:
        'nothing is backed up while a member without backup settings is the leader; ' +
        'use the same QUORATE_BACKUP_* settings on all members',
    });
  }

  return [...new Map(problems.map((one) => [`${one.title} ${one.remedy}`, one])).values()];
}

/** Whether a problem only says that `if-empty` found no backup. A healthy cluster says so after its first start. */
export function isFirstStart({ remedy }: Problem): boolean {
  return remedy.startsWith('nothing was restored');
}

/**
 * Describes the backup in one line, as the leader knows it if possible. Returns undefined if no member has backup
 * settings.
 */
export function backupSummary(views: readonly MemberBackupStatus[]): string | undefined {
  const backup = views.find(({ role }) => role === 'leader')?.backup ?? views.find((view) => view.backup)?.backup;
  if (backup === undefined) return undefined;
  const { url, isInBucket, earliestMs, verifiedMs } = backup;
  // Each start of such a store begins a timeline, and the dates know only that one.
  if (isInBucket) return `the store lives in ${url}: ${pendingText(backup)}`;
  const facts = [
    pendingText(backup),
    earliestMs === undefined ? 'no full backup is known yet' : `restorable from ${dateText(earliestMs)}`,
    verifiedMs === undefined ? 'never verified' : `verified ${dateText(verifiedMs)}`,
  ];
  return `backup to ${url}: ${facts.join(', ')}`;
}

/** Returns the status without the texts that can name the bucket, its endpoint or its files. */
export function redactLocation(backup: BackupStatus): BackupStatus {
  const hidden = 'the reason is shown only to users with the monitor permission';
  return { ...backup, url: '(hidden)', problem: backup.problem && hidden, warning: backup.warning && hidden };
}

function pendingText({ state, pendingMs, uploads }: BackupStatus): string {
  // A member counts from its start, so before its first upload the writes may be much older.
  if (pendingMs > 0 && uploads === 0) return 'writes of unknown age wait';
  if (pendingMs > 0) return `${Math.ceil(pendingMs / 1000)} s of writes wait`;
  // Say "all writes are uploaded" only in the state `ok`, because operators take it to mean that a restore would work.
  return state === 'ok' ? 'all writes are uploaded' : state;
}

function dateText(dateMs: number): string {
  return new Date(dateMs).toISOString().replace(/\.\d+Z$/, 'Z');
}

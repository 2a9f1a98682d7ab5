/** Opens the bucket that a member's settings name, for the commands that read a continuous backup. */
import {
  type Archive,
  ArchiveError,
  type ArchiveErrorKind,
  BucketError,
  type Catalog,
  openArchive,
  type RebuildResult,
} from '@quorate/backup';
import { CLOCK_AHEAD_MS_MAX } from '@quorate/server/common';
import {
  type BackupConfig,
  backupOptions,
  backupSettings,
  type Config,
  checkBackupRelations,
  parseSettings,
  type SettingKey,
} from '@quorate/server/config';
import { CliFailure, type CliIo, EXIT } from '../common/io.js';
import { SettingsFiles } from '../common/settings-files.js';
import { formatLocalTime } from '../common/time-option.js';

export interface BucketFlags {
  readonly envFile?: string | undefined;
  /** Overrides QUORATE_BACKUP_URL. */
  readonly url?: string | undefined;
  /** Overrides QUORATE_BACKUP_KEY_FILE. */
  readonly keyFile?: string | undefined;
}

const BACKUP_KEYS = Object.keys(backupSettings) as (keyof BackupConfig)[];

/** The flag to suggest for each kind of error. */
const FLAG_HINTS: Partial<Record<ArchiveErrorKind, string>> = {
  ambiguous: ' (--timeline)',
  fork: ' (--writer)',
};

/**
 * Reads the backup's settings, and those in `others`, as `serve` does. No other setting needs to be present or valid.
 */
export function bucketSettings(io: CliIo, flags: BucketFlags, others: readonly SettingKey[] = []): Partial<Config> {
  const { envFile, url, keyFile } = flags;
  const given = {
    ...(url !== undefined && { backupUrl: url }),
    ...(keyFile !== undefined && { backupKeyFile: keyFile }),
  };
  const sources = { flags: given, env: io.env, envFile, readFile: new SettingsFiles(envFile).read };
  const { config: read, errors, warnings } = parseSettings(sources, [...BACKUP_KEYS, ...others]);
  // The commands read a store in a bucket as they read a backup. A flag overrides either form of its setting.
  const config = {
    ...read,
    backupUrl: url === undefined ? (read.bucket ?? read.backupUrl) : read.backupUrl,
    bucket: undefined,
    bucketKey: keyFile === undefined ? read.bucketKey : undefined,
  };
  // A reader of a directory exposes nothing without a key. The check's warnings, too, only matter to a writer.
  const checked = config.backupUrl?.startsWith('file:')
    ? { ...config, backupKeyFile: 'none', bucketKey: undefined }
    : config;
  if (config.backupUrl !== undefined && errors.length === 0) checkBackupRelations(checked, errors, []);
  warn(io, warnings);
  if (errors.length > 0) throw new CliFailure(EXIT.usage, errors.join('\nquorate: '));
  return config.backupUrl === 'none' ? { ...config, backupUrl: undefined } : config;
}

/**
 * Whether the retention period is known: from QUORATE_BACKUP_KEEP, or from a member's env file, which may leave the
 * default.
 */
export function isRetentionKnown(io: CliIo, { envFile }: BucketFlags): boolean {
  return envFile !== undefined || (io.env[backupSettings.backupKeepMs.name] ?? '') !== '';
}

/** Runs `work` on the backup that `config` names, and turns the backup's errors into CliFailures. */
export async function withBucket<T>(
  io: CliIo,
  config: Partial<Config>,
  work: (archive: Archive) => Promise<T>,
): Promise<T> {
  const options = backupOptions(config);
  if (options === undefined) {
    throw new CliFailure(
      EXIT.usage,
      "no backup location specified: set QUORATE_BACKUP_URL or QUORATE_BUCKET, or pass a member's --env-file",
    );
  }

  try {
    const waiting = (problem: string): void => warn(io, [`waiting for the bucket: ${problem}`]);
    return await work(await openArchive(options, { mustExist: true, env: io.env, waiting }));
  } catch (cause) {
    if (cause instanceof BucketError) {
      throw new CliFailure(cause.kind === 'unavailable' ? EXIT.unavailable : EXIT.failed, cause.message, { cause });
    }
    if (!(cause instanceof ArchiveError)) throw cause;
    const exitCode = cause.kind === 'invalid-setting' ? EXIT.usage : EXIT.failed;
    throw new CliFailure(exitCode, `${cause.message}${FLAG_HINTS[cause.kind] ?? ''}`, { cause });
  }
}

/** Refuses a state chosen by time if a wrong clock has put the backup's timestamps in the future. */
export function refuseFutureTimestamps({ timelines }: Catalog, { timeline, moment }: RebuildResult): void {
  const endMs = timelines.find(({ id }) => id === timeline)?.latest?.timeMs ?? 0;
  if (endMs <= Date.now() + CLOCK_AHEAD_MS_MAX) return;
  // Timestamps never decrease, so every time since the clock's jump would select the state from before the jump.
  const problem = `the backup ends at ${formatLocalTime(endMs)}, which is in the future, so a member's clock is or was wrong`;
  throw new CliFailure(EXIT.failed, `${problem}; use --revision with ${moment.revision} or later`);
}

export function warn(io: CliIo, warnings: readonly string[]): void {
  for (const warning of warnings) io.err(`quorate: warning: ${warning}\n`);
}

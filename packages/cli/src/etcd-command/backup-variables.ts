/** Reads the QUORATE_BACKUP_* variables, for which etcd has no flags. */
import { readFileSync } from 'node:fs';
import { type BackupConfig, backupSettings, checkBackupRelations } from '@quorate/server/config/backup-settings';
import type { Setting } from '@quorate/server/config/setting';
import { decodeSecret } from '@quorate/server/config/text-file';
import type { Reader } from './reader.js';

type Environment = Readonly<Record<string, string | undefined>>;

export function readBackup({ errors, warnings }: Reader, env: Environment): BackupConfig {
  const values = Object.entries<Setting<unknown>>(backupSettings).map(([key, setting]) => {
    const text = textOf(setting, env, errors);
    const value = text === '' ? setting.default : setting.kind.parse(text);
    // The error leaves the value out, because it may be a secret.
    if (text !== '' && value === undefined) errors.push(`${setting.name}: allowed is ${setting.kind.allowed}`);
    return [key, value];
  });
  const config = Object.fromEntries(values) as BackupConfig;
  checkBackupRelations(config, errors, warnings);
  return config;
}

function textOf({ name, secret }: Setting<unknown>, env: Environment, errors: string[]): string {
  const text = env[name] ?? '';
  const path = env[`${name}_FILE`] ?? '';
  if (!secret || path === '') return text;
  try {
    if (text !== '') throw new Error(`${name} is set too; set only one of the two`);
    return decodeSecret(readFileSync(path));
  } catch (error) {
    errors.push(`${name}_FILE ${path}: ${error instanceof Error ? error.message : String(error)}`);
    return '';
  }
}

/** Reads the QUORATE_BACKUP_* variables, for which etcd has no flags. */
import { type BackupConfig, backupSettings, checkBackupRelations, type Setting } from '@quorate/server/config';
import { secretOfFile } from '../common/input.js';
import type { SettingsFiles } from '../common/settings-files.js';
import type { EtcdFlagReader } from './reader.js';

type Environment = Readonly<Record<string, string | undefined>>;

export function readBackup({ errors, warnings, files }: EtcdFlagReader, env: Environment): BackupConfig {
  const values = Object.entries<Setting<unknown>>(backupSettings).map(([key, setting]) => {
    const text = textOf(setting, env, files, errors);
    const value = text === '' ? setting.default : setting.kind.parse(text);
    // The error leaves the value out, because it may be a secret.
    if (text !== '' && value === undefined) errors.push(`${setting.name}: allowed is ${setting.kind.allowed}`);
    return [key, value];
  });
  const config = Object.fromEntries(values) as BackupConfig;
  checkBackupRelations(config, errors, warnings);
  return config;
}

function textOf({ name, secret }: Setting<unknown>, env: Environment, files: SettingsFiles, errors: string[]): string {
  const text = env[name] ?? '';
  const path = env[`${name}_FILE`] ?? '';
  if (!secret || path === '') return text;
  try {
    if (text !== '') throw new Error(`${name}_FILE: ${name} is set too; set only one of the two`);
    return secretOfFile(path, `${name}_FILE`, files);
  } catch (error) {
    errors.push((error as Error).message);
    return '';
  }
}

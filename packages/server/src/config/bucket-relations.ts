/** Refuses the settings that cannot work with QUORATE_BUCKET. */
import type { RawValue } from './raw-value.js';
import { type Config, type SettingKey, settings } from './settings.js';

const ONE_MEMBER = 'a store in a bucket has one member';

const EXCLUDED: Partial<Record<SettingKey, string>> = {
  raftStoreDir:
    'a store in a bucket needs no directory. To keep the store on a disk and copy it to the bucket, ' +
    'use QUORATE_BACKUP_URL',
  backupUrl: 'the bucket is its own backup',
  backupIntervalMs: 'a store in a bucket uploads each write before it is acknowledged',
  raftAddress: ONE_MEMBER,
  raftAdvertiseAddress: ONE_MEMBER,
  raftJoinAddresses: ONE_MEMBER,
  joinAlso: ONE_MEMBER,
  expect: ONE_MEMBER,
};

export function bucketErrors(config: Partial<Config>, find: (key: SettingKey) => RawValue | undefined): string[] {
  if (config.bucket === undefined) return [];
  const problems = (Object.entries(EXCLUDED) as [SettingKey, string][]).flatMap(([key, reason]) =>
    find(key) === undefined ? [] : [[find(key)?.variable ?? settings[key].name, reason]],
  );
  if (config.raftLeader === true) problems.push([settings.raftLeader.name, ONE_MEMBER]);
  if (config.debug === true) problems.push([settings.debug.name, 'that member keeps its data only in memory']);
  if (config.restore === 'never') problems.push(['QUORATE_RESTORE=never', "it would ignore the bucket's store"]);
  return problems.map(([name, reason]) => `${name} cannot be combined with QUORATE_BUCKET: ${reason}`);
}

/** Settings of how much history a cluster keeps. The leader's values count. */
import { duration, size } from './kinds.js';
import { type Setting, setting } from './setting.js';

export interface HistoryConfig {
  readonly historyRetentionMs: number | undefined;
  readonly historyBytesMax: number | undefined;
}

const YEAR_MS = 365 * 86_400_000;

export const historySettings: { readonly [K in keyof HistoryConfig]: Setting<number> } = {
  historyRetentionMs: setting(
    'QUORATE_HISTORY_KEEP',
    duration(1_000, YEAR_MS),
    'how long to keep old revisions for watches, `quorate undo` and reads with --at. Revisions are discarded ' +
      'sooner if the history outgrows QUORATE_HISTORY_MAX_BYTES (default: 1h)',
    { option: 'historyRetentionMs', etcd: '--auto-compaction-retention' },
  ),
  historyBytesMax: setting(
    'QUORATE_HISTORY_MAX_BYTES',
    size(0, 2 ** 40),
    'memory limit for the history; when it is reached, the oldest revisions are compacted (default: ' +
      '64 MiB or a quarter of the quota, whichever is smaller)',
    { option: 'historyBytesMax', etcd: 'ignored' },
  ),
};

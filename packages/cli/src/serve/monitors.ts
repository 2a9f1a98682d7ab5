/**
 * Monitors that run for a server process's lifetime: one reloads the settings file, the other logs a blocked main
 * thread.
 */
import { statSync } from 'node:fs';
import path from 'node:path';
import { WatchedFiles } from '@quorate/io/node';
import { errorFields } from '@quorate/server/common';
import type { Config } from '@quorate/server/config';
import {
  createLog,
  DURATION_PLACEHOLDER,
  type LiveSettings,
  type Log,
  logBlockedThread,
} from '@quorate/server/running';

/** Milliseconds for which an empty settings file is assumed to be still being written. */
const EMPTY_FILE_GRACE_MS = 30_000;

/** Starts both monitors. Returns a function that stops watching the settings file. */
export function startMonitors(config: Config, live: LiveSettings, log: Log): () => void {
  const { raftStoreDir, settingsFile, diskTimeoutMs, logLevel: level, logFormat: format } = config;
  if (raftStoreDir !== undefined) {
    const write = (line: string): void =>
      logBlockedThread(diskTimeoutMs, line, (error) =>
        log.warn(errorFields(error), 'a blocked main thread cannot be logged'),
      );
    const fields = {
      directory: path.resolve(raftStoreDir),
      operation: 'write',
      milliseconds: DURATION_PLACEHOLDER,
      isBlocking: true,
    };
    createLog({ level, format, bindings: log.bindings(), write }).error(fields, 'disk-hangs');
  }

  if (settingsFile === undefined) return () => {};
  const watched = new WatchedFiles([settingsFile], () => {
    if (!isBeingWritten(settingsFile)) live.reload(false);
  });
  return () => watched.close();
}

/**
 * `COMMAND > FILE` empties the file long before it writes. Applying that state would turn off the audit log and the
 * limits meanwhile.
 */
export function isBeingWritten(file: string, dateMs: number = Date.now()): boolean {
  try {
    const { size, mtimeMs } = statSync(file);
    return size === 0 && Math.abs(dateMs - mtimeMs) < EMPTY_FILE_GRACE_MS;
  } catch {
    return false;
  }
}

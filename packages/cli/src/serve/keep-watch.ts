/** The watches that last as long as a server's process: on its settings file, and on its main thread. */
import path from 'node:path';
import { WatchedFiles } from '@quorate/replica/adapters/system/watched-files';
import { errorFields } from '@quorate/server/common/error-fields';
import { type Config, withDefaults } from '@quorate/server/config/settings';
import { DURATION_MARK, logBlockedThread } from '@quorate/server/live/blocked-thread';
import type { LiveSettings } from '@quorate/server/live/live-settings';
import { createLog, type Log } from '@quorate/server/run/log';

/** Returns a function that ends the watch on the file. */
export function keepWatch(config: Config, live: LiveSettings, log: Log): () => void {
  const { raftStoreDir, settingsFile, diskTimeoutMs, logLevel: level, logFormat: format } = withDefaults(config);
  if (raftStoreDir !== undefined) {
    const write = (line: string): void =>
      logBlockedThread(diskTimeoutMs, line, (error) =>
        log.warn(errorFields(error), 'a blocked main thread cannot be logged'),
      );
    const fields = {
      directory: path.resolve(raftStoreDir),
      operation: 'write',
      milliseconds: DURATION_MARK,
      isBlocking: true,
    };
    createLog({ level, format, bindings: log.bindings(), write }).error(fields, 'disk-hangs');
  }
  const watched = settingsFile === undefined ? undefined : new WatchedFiles([settingsFile], () => live.reload(false));
  return () => watched?.close();
}

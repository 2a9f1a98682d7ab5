/** Converts errors of the operating system into DiskErrors. */
import { DiskError, type DiskErrorCode } from '../interfaces/disk.js';

const CODES: Readonly<Record<string, DiskErrorCode>> = {
  ENOENT: 'not-found',
  ENOSPC: 'full',
  EDQUOT: 'full',
  EFBIG: 'full',
  EACCES: 'denied',
  EPERM: 'denied',
  EROFS: 'denied',
};

/** Errors from file systems that do not support syncing, such as some VM shared directories. */
const UNSUPPORTED: ReadonlySet<string> = new Set(['EINVAL', 'ENOSYS', 'ENOTSUP', 'EOPNOTSUPP']);

/** `root` is the data directory's path, used in the error message. */
export function toDiskError(operation: string, path: string, error: unknown, root: string = ''): DiskError {
  if (error instanceof DiskError) return error;
  const systemCode = (error as NodeJS.ErrnoException).code ?? '';
  const { message } = error as Error;
  const detail = withAdvice(message, systemCode, root);
  const disk = new DiskError(CODES[systemCode] ?? 'io', operation, path, detail);
  disk.cause = error;
  return disk;
}

function withAdvice(message: string, systemCode: string, root: string): string {
  if (systemCode === 'ERR_ACCESS_DENIED' && /\bf(?:data)?sync\b/.test(message)) {
    return (
      'a member requires fsync, which Node.js disables under --permission: ' +
      `start without that flag, or run a server and use connect() (${message})`
    );
  }
  if (root === '' || !UNSUPPORTED.has(systemCode)) return message;
  return (
    `cannot store the log in ${root} because the file system does not support fsync: ` +
    `use a directory on a local disk (${message})`
  );
}

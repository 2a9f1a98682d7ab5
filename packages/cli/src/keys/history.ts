/** `quorate history`: prints a key's retained changes, each with its time and its user. */
import { bytesOfArgument } from '../common/argument-bytes.js';
import { CliFailure, EXIT, table } from '../common/io.js';
import { momentOf } from '../common/moment.js';
import type { Context } from '../connection/client-command.js';
import { succeed } from '../connection/http.js';

interface Answer {
  readonly changes: readonly {
    readonly revision: number;
    readonly change: 'put' | 'delete';
    readonly version?: number;
    readonly user?: string;
    readonly dateMs?: number;
  }[];
}

export async function history(context: Context, key: string): Promise<void> {
  if (key === '') throw new CliFailure(EXIT.usage, 'the key is empty');
  const segment = [...bytesOfArgument(key)].map((byte) => `%${byte.toString(16).padStart(2, '0')}`).join('');
  const body = await succeed(context, { method: 'GET', path: `/key/${segment}?history=true` });
  const { changes } = JSON.parse(body) as Answer;
  const rows = changes.map(({ revision, change, version, user, dateMs }) => [
    String(revision),
    change,
    String(version ?? '-'),
    user ?? '-',
    dateMs === undefined ? '-' : momentOf(dateMs),
  ]);
  context.io.out(context.json ? `${body}\n` : table([['REVISION', 'CHANGE', 'VERSION', 'USER', 'TIME'], ...rows]));
}

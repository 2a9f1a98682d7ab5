/** `quorate history`: prints a key's retained changes, each with its time and its user. */
import { CliFailure, EXIT, table } from '../common/io.js';
import { formatLocalTime } from '../common/time-option.js';
import type { CommandContext } from '../connection/client-command.js';
import { requestOrThrow } from '../connection/http.js';

interface HistoryResponse {
  readonly changes: readonly {
    readonly revision: number;
    readonly change: 'put' | 'delete';
    readonly version?: number;
    readonly user?: string;
    readonly dateMs?: number;
  }[];
}

export async function history(context: CommandContext, key: string): Promise<void> {
  if (key === '') throw new CliFailure(EXIT.usage, 'the key is empty');
  const segment = [...Buffer.from(key)].map((byte) => `%${byte.toString(16).padStart(2, '0')}`).join('');
  const body = await requestOrThrow(context, { method: 'GET', path: `/key/${segment}?history=true` });
  const { changes } = JSON.parse(body) as HistoryResponse;
  const rows = changes.map(({ revision, change, version, user, dateMs }) => [
    String(revision),
    change,
    String(version ?? '-'),
    user ?? '-',
    dateMs === undefined ? '-' : formatLocalTime(dateMs),
  ]);
  context.io.out(context.json ? `${body}\n` : table([['REVISION', 'CHANGE', 'VERSION', 'USER', 'TIME'], ...rows]));
}

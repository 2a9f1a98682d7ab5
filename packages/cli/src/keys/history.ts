/** `quorate history`: prints a key's retained changes and the user who made each change. */
import { bytesOfArgument } from '../common/argument-bytes.js';
import { CliFailure, EXIT, table } from '../common/io.js';
import type { Context } from '../connection/commands.js';
import { failureOf } from '../connection/endpoints.js';

interface Answer {
  readonly changes: readonly {
    readonly revision: number;
    readonly change: 'put' | 'delete';
    readonly version?: number;
    readonly user?: string;
  }[];
}

export async function history(context: Context, key: string): Promise<void> {
  if (key === '') throw new CliFailure(EXIT.usage, 'the key is empty');
  const segment = [...bytesOfArgument(key)].map((byte) => `%${byte.toString(16).padStart(2, '0')}`).join('');
  const call = { method: 'GET', path: `/key/${segment}?history=true` } as const;
  const answer = await context.endpoints.call(call);
  if (answer.status !== 200) throw failureOf(call, answer);
  const { changes } = JSON.parse(answer.body) as Answer;
  const rows = changes.map(({ revision, change, version, user }) => [
    String(revision),
    change,
    String(version ?? '-'),
    user ?? '-',
  ]);
  context.io.out(context.json ? `${answer.body}\n` : table([['REVISION', 'CHANGE', 'VERSION', 'USER'], ...rows]));
}

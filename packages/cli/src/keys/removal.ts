/** `quorate del --prefix` and `quorate compact`: the two steps that free space in a store. */
import { pluralize } from '@quorate/common/plural';
import { CliFailure, type CliIo, EXIT, print } from '../common/io.js';
import { type ClientFlags, contextOf } from '../connection/client-command.js';
import { withStore } from '../connection/store.js';
import { jsonField } from './keys.js';
import { resolveRevision } from './past.js';
import type { PointInTimeOptions } from './past-options.js';

/** Deletes all keys with the prefix, in one revision. */
export async function deletePrefix(io: CliIo, argument: string, options: ClientFlags): Promise<void> {
  // A variable that a script forgot to set must not empty the store.
  if (argument === '') throw new CliFailure(EXIT.usage, 'the prefix is empty, which would delete every key');
  const prefix = Buffer.from(argument);
  const { deleted, revision } = await withStore(io, options, (store) => store.kv.deleteRange({ prefix }));
  if (deleted === 0) throw new CliFailure(EXIT.notFound, 'no key has this prefix');
  const text = `deleted ${pluralize(deleted, 'key')}, which last existed at revision ${revision - 1}\n`;
  print(io, options, { ...jsonField('prefix', prefix), deleted, revision }, text);
}

/** Discards the history before a revision, by default all of it. */
export async function compact(io: CliIo, options: ClientFlags & PointInTimeOptions): Promise<void> {
  const given = await resolveRevision(contextOf(io, options), options);
  const revision = await withStore(io, options, async ({ kv }) => {
    const first = given ?? (await kv.range({ key: '\0', countOnly: true })).revision;
    await kv.compact(first);
    return first;
  });
  print(io, options, { revision }, `compacted the history before revision ${revision}\n`);
}

/** The calls that read keys: folders, their sizes, search, and one key. */

import { NO_LEASE, rangeOf } from '@quorate/state-machine';
import { countUnderPrefix, listChildren, measureFolders } from '@quorate/state-machine/browse/folders';
import { search } from '@quorate/state-machine/browse/search';
import { keyInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { NO_VERSION } from '@quorate/state-machine/keyspace/versions';
import type { Check } from '@quorate/store/arguments';
import type { KeyDetails, KeysCalls } from '@quorate/ui/protocol/keys';
import { checks } from '../common/arguments.js';
import { jsonBytes, jsonKey } from '../common/bytes.js';
import { type PageCallContext, type PageCallTable, read } from '../common/call.js';
import { invalid } from '../common/errors.js';
import { from, KEYS_MAX, key, limit, listOf, prefix, revision, shape } from './arguments.js';
import { browse, requireReadableRevision, WORK_MAX } from './browsing.js';
import { hitRow, keyRow, optionalKey, rowsOf } from './rows.js';

const SEPARATORS_MAX = 8;
const TEXT_BYTES_MAX = 256;
const REVISION_ARGUMENT = { revision: checks.optional(revision) };

const text: Check<string> = (name, value) => {
  const given = checks.text(name, value);
  if (given !== '' && Buffer.byteLength(given) <= TEXT_BYTES_MAX && !/\p{Surrogate}/u.test(given)) return given;
  throw invalid(`cannot search: ${name} must be a valid Unicode string of 1 to ${TEXT_BYTES_MAX} bytes`);
};

const prefixes: Check<readonly string[]> = (name, value) => {
  const list = listOf(prefix, 1, KEYS_MAX)(name, value);
  const isWrong = (one: string, at: number): boolean =>
    one <= (list[at] as string) || one.startsWith(list[at] as string);
  if (list.slice(1).some(isWrong)) {
    throw invalid(`the entries in "${name}" must be sorted and must not overlap`);
  }
  return list;
};

function leaseOf({ executor }: PageCallContext, lease: bigint): KeyDetails['lease'] {
  if (lease === NO_LEASE) return undefined;
  const info = executor.store().lease(lease);
  const leftMs = info && Math.max(0, info.deadlineMs - executor.timeMs());
  return { id: lease.toString(16), isTtl: info?.ttlMs !== undefined, leftMs };
}

export const READ_CALLS: PageCallTable<Pick<KeysCalls, 'keys/children' | 'keys/sizes' | 'keys/search' | 'keys/get'>> = {
  'keys/children': read(
    shape({ prefix, separators: listOf(key, 0, SEPARATORS_MAX), from, limit, ...REVISION_ARGUMENT }),
    (given, context) =>
      browse(context, function* (view) {
        const at = requireReadableRevision(view, given.revision);
        const { children, next } = yield* listChildren(view, { ...given, revision: at, workMax: WORK_MAX });
        return {
          children: yield* rowsOf(view, children, (_, child) =>
            'key' in child ? keyRow(view, child) : { ...child, prefix: jsonKey(child.prefix) },
          ),
          keys: at === view.revision ? yield* countUnderPrefix(view, given.prefix) : undefined,
          next: optionalKey(next),
        };
      }),
  ),

  'keys/sizes': read(
    shape({ prefixes, from, ...REVISION_ARGUMENT }),
    (given, context) =>
      browse(context, function* (view) {
        const { sizes, next } = yield* measureFolders(view, {
          ...given,
          revision: requireReadableRevision(view, given.revision),
          workMax: WORK_MAX,
        });
        return { sizes, next: optionalKey(next) };
      }),
    { isSlow: true },
  ),

  'keys/search': read(
    shape({ prefix, text, in: checks.oneOf('keys', 'values', 'both'), from, limit, ...REVISION_ARGUMENT }),
    (given, context) =>
      browse(context, function* (view) {
        const at = requireReadableRevision(view, given.revision);
        const query = {
          ...given,
          inKeys: given.in !== 'values',
          inValues: given.in !== 'keys',
          revision: at,
          workMax: WORK_MAX,
        };
        const { hits, searched, next } = yield* search(view, query);
        const keys = at === view.revision ? yield* countUnderPrefix(view, given.prefix) : undefined;
        return { hits: yield* rowsOf(view, hits, hitRow), searched, keys, next: optionalKey(next) };
      }),
    { isSlow: true },
  ),

  'keys/get': read(shape({ key, knownRevision: checks.optional(revision), ...REVISION_ARGUMENT }), (given, context) => {
    context.requirePermission(rangeOf(given.key, undefined));
    return browse(context, function* (view) {
      const at = requireReadableRevision(view, given.revision);
      const version = yield* view.versionAt(view.walk(view.visibleIntervals([keyInterval(given.key)]), at).head, at);
      if (version === NO_VERSION) return {};

      const { value, createRevision, modRevision, version: count, lease } = view.keyValue(version);
      const found: KeyDetails = {
        value: modRevision === given.knownRevision ? undefined : jsonBytes(value),
        bytes: value.length,
        createRevision,
        modRevision,
        version: count,
        lease: leaseOf(context, lease),
        user: optionalKey(view.userOf(modRevision)),
        dateMs: view.dates.dateOf(modRevision),
      };
      return { found };
    });
  }),
};

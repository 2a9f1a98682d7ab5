/**
 * Loads a page of a folder, the sizes of its folders, and a page of a search. Each follows the server's cursor until
 * its page is full.
 */
import { useState } from 'preact/hooks';
import { call, type PageResponseOf } from '../../common/calls.js';
import { type Resource, useResource } from '../../common/resource.js';
import type { JsonBytes } from '../../protocol/common.js';
import type { Size } from '../../protocol/keys.js';
import { toArgument } from './bytes.js';
import { debounce, useLiveReload } from './live.js';

const PAGE_ROWS = 200;
const LIVE_KEYS_MAX = 10_000;

/** Whether a search or a size follows other clients' writes. Both visit every key, which is costly for many. */
export function followsAllWrites(keys: number): boolean {
  return keys <= LIVE_KEYS_MAX;
}

export interface ListingQuery {
  readonly prefix: JsonBytes;
  readonly from: JsonBytes | undefined;
  readonly revision: number | undefined;
}

/**
 * `scope` identifies the request's arguments, because the previous listing stays visible until the next one arrives.
 */
export type FolderListing = PageResponseOf<'keys/children'> & { readonly prefix: JsonBytes; readonly scope: string };

export function useFolder(
  { prefix, from, revision }: ListingQuery,
  separators: readonly string[],
): Resource<FolderListing> {
  const scope = JSON.stringify([prefix.base64, from?.base64, revision, separators]);
  const load = async (abort: AbortSignal): Promise<FolderListing> => {
    const children: FolderListing['children'][number][] = [];
    for (let next = from; ; ) {
      const request = {
        prefix: toArgument(prefix),
        separators,
        revision,
        from: next && toArgument(next),
        limit: PAGE_ROWS - children.length,
      };
      const page = await call('keys/children', request, abort);
      children.push(...page.children);
      next = page.next;
      if (next === undefined || children.length === PAGE_ROWS) return { ...page, children, prefix, scope };
    }
  };

  const resource = useResource(load, [scope], { keepsPrevious: true });
  useLiveReload(resource, revision === undefined);
  return resource;
}

export function useSizes(
  folder: FolderListing,
  prefixes: readonly JsonBytes[],
  revision: number | undefined,
): ReadonlyMap<string, Size> | undefined {
  const load = async (abort: AbortSignal): Promise<{ latest: number; sizes: Map<string, Size> }> => {
    if (revision !== undefined) await debounce(abort);

    const sizes = new Map<string, Size>();
    for (let from: JsonBytes | undefined; ; ) {
      const page = await call(
        'keys/sizes',
        { prefixes: prefixes.map(toArgument), revision, from: from && toArgument(from) },
        abort,
      );

      for (const [at, { keys, bytes }] of page.sizes.entries()) {
        const id = prefixes[at]?.base64 ?? '';
        const before = sizes.get(id) ?? { keys: 0, bytes: 0 };
        sizes.set(id, { keys: before.keys + keys, bytes: before.bytes + bytes });
      }

      from = page.next;
      if (from === undefined) return { latest: page.latest, sizes };
    }
  };

  const resource = useResource(prefixes.length > 0 ? load : undefined, [
    revision,
    prefixes.map(({ base64 }) => base64).join(),
  ]);
  useLiveReload(resource, revision === undefined, followsAllWrites(folder.keys ?? 0));
  return resource.data?.sizes;
}

export type SearchTarget = 'both' | 'keys' | 'values';
export type Search = PageResponseOf<'keys/search'> & { readonly isDone: boolean };

/** The resource's data grows while the search runs. */
export function useSearch(
  { prefix, from, revision }: ListingQuery,
  text: string,
  where: SearchTarget,
): Resource<Search> {
  const [partial, setPartial] = useState<Search | undefined>(undefined);
  const load = async (abort: AbortSignal): Promise<Search> => {
    await debounce(abort);
    for (let found: Search | undefined; ; ) {
      const [next, hits] = [found?.next ?? from, found?.hits ?? []];
      const request = {
        prefix: toArgument(prefix),
        text,
        in: where,
        revision,
        from: next && toArgument(next),
        // One more hit shows that there is a next page.
        limit: PAGE_ROWS + 1 - hits.length,
      };
      const page = await call('keys/search', request, abort);

      const isDone = page.next === undefined || page.hits.length === request.limit;
      const [searched, latest] = [(found?.searched ?? 0) + page.searched, found?.latest ?? page.latest];
      found = { ...page, hits: [...hits, ...page.hits], searched, latest, isDone };
      const beyond = found.hits[PAGE_ROWS];
      if (beyond) found = { ...found, hits: found.hits.slice(0, PAGE_ROWS), searched: searched - 1, next: beyond.key };
      setPartial(found);
      if (isDone) return found;
    }
  };

  const resource = useResource(load, [prefix.base64, from?.base64, revision, text, where]);
  useLiveReload(resource, revision === undefined, followsAllWrites(resource.data?.searched ?? 0));
  return resource.isLoading && partial ? { ...resource, data: { ...partial, isDone: false } } : resource;
}

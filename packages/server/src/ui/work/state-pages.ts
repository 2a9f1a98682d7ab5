/** Cuts the records below a prefix into pages, in the order of their states. */
import type { KeyValue } from '@quorate/state-machine';
import { BYTES_PER_WORK } from '@quorate/state-machine/browse/view';
import { keyRangeOf, prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { NO_VERSION } from '@quorate/state-machine/keyspace/versions';
import type { NamesRequest, PagedByState } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { keyOf, matcherOf, PAGE_ROWS } from './pages.js';
import { inSlices } from './slices.js';

/** Work of parsing a record, and of the few lookups that give its state. */
const RECORD_WORK = 64;

/** The cursor is the number of rows on earlier pages, because a row moves whenever its state changes. */
export async function pageByState<Row extends { readonly id: string; readonly state: string }>(
  { filter, after }: NamesRequest,
  context: PageCallContext,
  list: { prefix: string; states: readonly Row['state'][]; rowOf: (found: KeyValue) => Row | undefined },
): Promise<PagedByState<Row>> {
  const interval = prefixInterval(keyOf(list.prefix));
  context.requirePermission({ kind: 'watch', ...keyRangeOf(interval) });
  const [from, matches] = [Math.max(0, Math.trunc(Number(after)) || 0), matcherOf(filter)];
  const firstRows = new Map(list.states.map((state) => [state, [] as Row[]]));
  const counts: Partial<Record<Row['state'], number>> = {};
  let total = 0;

  await inSlices(context, function* (view) {
    for (
      const keys = view.walk(view.visibleIntervals([interval]), view.revision);
      keys.key !== undefined;
      keys.next()
    ) {
      const version = yield* view.versionAt(keys.head, view.revision);
      const found = version === NO_VERSION ? undefined : view.keyValue(version);
      const row = found && list.rowOf(found);
      const rows = row && firstRows.get(row.state);
      if (row !== undefined && rows !== undefined) {
        counts[row.state as Row['state']] = (counts[row.state as Row['state']] ?? 0) + 1;
        total += Number(matches(row.id));
        if (matches(row.id) && rows.length < from + PAGE_ROWS) rows.push(row);
      }
      if (view.spend(RECORD_WORK + (found?.value.length ?? 0) / BYTES_PER_WORK)) yield;
    }
  });

  const rows = [...firstRows.values()].flat().slice(from, from + PAGE_ROWS);
  return { rows, counts, total, next: from + PAGE_ROWS < total ? String(from + PAGE_ROWS) : undefined };
}

/** Cuts the records below a prefix into pages, in the order of their states. */
import type { KeyValue } from '@quorate/state-machine';
import { BYTES_PER_WORK } from '@quorate/state-machine/browse/view';
import { keyRangeOf, prefixInterval } from '@quorate/state-machine/keyspace/key-ranges';
import { NO_VERSION } from '@quorate/state-machine/keyspace/versions';
import type { NamesRequest, PagedByState } from '@quorate/ui/protocol/work';
import type { PageCallContext } from '../common/call.js';
import { keyOf, matcherOf, offsetOf, PAGE_ROWS } from './pages.js';
import { inSlices } from './slices.js';

/** Work of parsing a record, and of the few lookups that give its state. */
const RECORD_WORK = 64;
/** The rows of all earlier pages are kept during the walk, so the pages end here. A filter finds the later rows. */
const EARLIER_ROWS_MAX = 2_000;
/** A longer row is only counted. */
const ROW_CHARS_MAX = 8_192;

/** The cursor is the number of rows on earlier pages, because a row moves whenever its state changes. */
export async function pageByState<Row extends { readonly id: string; readonly state: string }>(
  { filter, after }: NamesRequest,
  context: PageCallContext,
  list: { prefix: string; states: readonly Row['state'][]; rowOf: (found: KeyValue) => Row | undefined },
): Promise<PagedByState<Row>> {
  const interval = prefixInterval(keyOf(list.prefix));
  context.requirePermission({ kind: 'watch', ...keyRangeOf(interval) });
  const [from, matches] = [Math.min(EARLIER_ROWS_MAX, offsetOf(after)), matcherOf(filter)];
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
        if (matches(row.id) && Object.values(row).join().length <= ROW_CHARS_MAX) {
          // The copy holds no slice of the record, which may have a megabyte.
          if (rows.length < from + PAGE_ROWS) rows.push(structuredClone(row));
          total += 1;
        }
      }
      if (view.spend(RECORD_WORK + (found?.value.length ?? 0) / BYTES_PER_WORK)) yield;
    }
  });

  const rows = [...firstRows.values()].flat().slice(from, from + PAGE_ROWS);
  return {
    rows,
    counts,
    total,
    next: from + PAGE_ROWS < total && from < EARLIER_ROWS_MAX ? String(from + PAGE_ROWS) : undefined,
  };
}

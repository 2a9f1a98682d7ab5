/**
 * Keeps lists up to date. A list is read again when the stream reports a new revision, about once a second at most. The
 * cost therefore does not depend on the rate of writes, and a quiet cluster gets no request at all.
 */
import { signal } from '@preact/signals';
import { useEffect, useRef, useState } from 'preact/hooks';
import { revision } from '../../common/overview.js';
import type { Resource } from '../../common/resource.js';

/** The revision of this page's last write. */
const lastWriteRevision = signal(0);

/** Makes the lists show a write of this page at once. */
export function recordOwnWrite(at: number): void {
  lastWriteRevision.value = at;
}

/** Loads a resource again after each write. Without `followsOthers`, only the writes of this page count. */
export function useLiveReload(
  resource: Resource<{ readonly latest: number }>,
  isOn: boolean,
  followsOthers: boolean = true,
): void {
  const wanted = Math.max(followsOthers ? revision.value : 0, lastWriteRevision.value);
  const loaded = resource.data?.latest;
  const asked = useRef(0);
  const [isBusy, setBusy] = useState(false);
  useEffect(() => {
    if (!isOn || isBusy || resource.isLoading || loaded === undefined || wanted <= loaded || wanted === asked.current) {
      return;
    }
    asked.current = wanted;
    setBusy(true);
    void resource.reload().then(() => setBusy(false));
  }, [isOn, isBusy, resource.isLoading, wanted, loaded]);
}

export interface StableRows<Row> {
  readonly rows: readonly Row[];
  /** The ids of deleted rows that are still displayed. */
  readonly gone: ReadonlySet<string>;
  /** Number of new rows that are hidden until showAll() is called. */
  readonly hiddenCount: number;
  readonly showAll: () => void;
}

/**
 * Keeps the rows' positions stable, so that nothing moves under the pointer. The list is reset when `scope` changes,
 * and after a write of this page. `isCovered` says whether `fresh` would contain a row if it still existed.
 */
export function useStableRows<Row>(
  fresh: readonly Row[],
  {
    idOf,
    scope,
    latest,
    isCovered,
  }: { idOf: (row: Row) => string; scope: string; latest: number; isCovered: (row: Row) => boolean },
): StableRows<Row> {
  const [shownTimes, setShownTimes] = useState(0);
  const kept = useRef({ scope: '', rows: fresh, write: 0 });

  const whole = `${shownTimes} ${scope}`;
  const before = kept.current;
  const write = lastWriteRevision.value <= latest ? lastWriteRevision.value : before.write;
  const byId = new Map(fresh.map((row) => [idOf(row), row]));
  const startsAnew = before.scope !== whole || before.rows.length === 0 || write !== before.write;
  const rows = startsAnew ? fresh : before.rows.map((row) => byId.get(idOf(row)) ?? row);
  kept.current = { scope: whole, rows, write };

  const missing = rows.filter((row) => !byId.has(idOf(row)));
  return {
    rows,
    gone: new Set(missing.filter(isCovered).map(idOf)),
    hiddenCount: fresh.length - (rows.length - missing.length),
    showAll: () => setShownTimes(shownTimes + 1),
  };
}

/** Waits until the user has stopped typing or dragging. Rejects if the result is no longer wanted. */
export async function debounce(abort: AbortSignal): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, 150));
  abort.throwIfAborted();
}

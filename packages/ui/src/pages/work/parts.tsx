/** The parts that the lists of queues, schedules, locks, leases and users share. */
import type { ComponentChildren, VNode } from 'preact';
import { countedDownSince } from '../../common/clock.js';
import { formatLeft, formatNumber } from '../../common/format.js';
import { persistedSignal, timeStyle } from '../../common/preferences.js';
import { route, setParams } from '../../common/route.js';
import { endpoint } from '../../common/session.js';
import { LAYOUT, visibleText } from '../../common/text.js';
import { Button, Escaped, Meter, NothingFound, SearchInput } from '../../kit/index.js';
import type { LeaseTimes, NamesRequest, Paged } from '../../protocol/work.js';

const IMPORT = "import { connect } from 'quorate/client';";

export const PART_REMOVAL =
  'A job that waits for a removed part fails once its other parts have ended, or runs without it if its worker has allowFailedParts.';

export const POLLING = { everyMs: 2000 } as const;
/** Polling options for a list. Its rows stay visible while the user types a filter. */
export const LIST_POLLING = { everyMs: 2000, keepsPrevious: true } as const;

/**
 * Returns a list's filter and paging cursor from the URL. Here and below, `list` is the prefix of the parameters of a
 * further list on the same page.
 */
export function namesRequest(list: string = ''): NamesRequest {
  const { [`${list}filter`]: filter, [`${list}after`]: after } = route.value.params;
  return { filter, after };
}

export function setFilter(filter: string, list: string = ''): void {
  setParams({ [`${list}filter`]: filter || undefined, [`${list}after`]: undefined }, { replace: true });
}

export function Filter({ label, list }: { readonly label: string; readonly list?: string }): VNode {
  const value = namesRequest(list).filter ?? '';
  return <SearchInput label={label} value={value} onInput={(text) => setFilter(text, list)} isSecond={Boolean(list)} />;
}

/** Returns "1 failed · 199 pending", in the order of `states`. */
export function countsOf(counts: Readonly<Record<string, number | undefined>> | undefined, states: object): string {
  return Object.keys(states)
    .flatMap((state) => (counts?.[state] ? `${formatNumber(counts[state])} ${state}` : []))
    .join(' · ');
}

/** The way back from each page that Next has opened. A cursor leads only forwards. */
const earlierPages = persistedSignal<Record<string, { after: string | undefined; rowsBefore: number }>>(
  'pages',
  {},
  'sessionStorage',
);

/** Returns the footer of a table that has several pages. */
export function pagerOf({ rows, next, total }: Paged<unknown>, note?: string, list: string = ''): VNode | undefined {
  const [page, { after }] = [list + route.value.page, namesRequest(list)];
  const open = (cursor: string | undefined): void => setParams({ [`${list}after`]: cursor });
  if (after === undefined && next === undefined) return undefined;

  const earlier = after === undefined ? { after, rowsBefore: 0 } : earlierPages.value[`${page} ${after}`];
  const last = (earlier?.rowsBefore ?? 0) + rows.length;
  const forward = (): void => {
    if (earlier) earlierPages.value = { ...earlierPages.value, [`${page} ${next}`]: { after, rowsBefore: last } };
    open(next);
  };

  return (
    <>
      <span class="grow muted">
        {earlier && `${formatNumber(earlier.rowsBefore + 1)}–`}
        {formatNumber(last)} {total === undefined ? 'shown' : `of ${formatNumber(total)}`}
        {note && `, ${note}`}
      </span>
      <Button small disabled={after === undefined} onClick={() => open(undefined)}>
        First page
      </Button>
      <Button small repeats disabled={after === undefined || !earlier} onClick={() => open(earlier?.after)}>
        Previous page
      </Button>
      <Button small repeats disabled={next === undefined || next === after} onClick={forward}>
        Next page
      </Button>
    </>
  );
}

/**
 * Counts the rows that need attention. A list of several pages gets no summary, which would hide the problems of its
 * other pages.
 */
export function summaryOf<Row>(
  page: Paged<Row> | undefined,
  problems: Readonly<Record<string, (row: Row) => boolean>>,
): string | undefined {
  if (page === undefined || page.rows.length !== page.total) return undefined;
  const counts = Object.entries(problems).map(([words, has]) => ({ words, count: page.rows.filter(has).length }));
  return counts.flatMap(({ words, count }) => (count === 0 ? [] : `${count} ${words}`)).join(' · ');
}

/** Returns what a list without rows shows. `whole` applies if no filter and no paging hides a row. */
export function emptyStateOf(things: string, whole: ComponentChildren, list?: string): ComponentChildren {
  const { filter, after } = namesRequest(list);
  if (filter === undefined && after === undefined) return whole;
  return (
    <NothingFound
      title={after === undefined ? `No ${things} match` : `No further ${things}`}
      onClear={() => setFilter('', list)}
    />
  );
}

/** Returns a program that connects to this cluster, and then runs `lines`. */
export function sampleProgram(...lines: readonly string[]): string {
  return [IMPORT, `const store = await connect('${endpoint()}');`, ...lines].join('\n');
}

/** Width in pixels of a column of times, in the style that the user has chosen. */
export function timeWidth(): number {
  return timeStyle.value === 'relative' ? 132 : 200;
}

/** Counts down from the moment at which the lease was loaded. A renewal fills the bar again. */
export function Countdown({ lease, loadedAt }: { readonly lease: LeaseTimes; readonly loadedAt: number }): VNode {
  const leftMs = Math.max(0, lease.leftMs - countedDownSince(loadedAt));
  const label = `${formatLeft(leftMs)} of ${formatLeft(lease.ttlMs)} left`;
  return (
    <span class="work-countdown">
      <Meter label={label} parts={[{ value: leftMs, tone: 'neutral' }]} max={lease.ttlMs} />
      <span>{formatLeft(leftMs)}</span>
    </span>
  );
}

/** An error's message as a client has stored it. */
export function ErrorText({ text }: { readonly text: string }): VNode {
  return (
    <p class="work-error bad">
      <Escaped value={text} plain={LAYOUT} />
    </p>
  );
}

/** One line of a stored error, for a table. */
export function ErrorLine({ text = '' }: { readonly text: string | undefined }): VNode {
  return (
    <span title={visibleText(text, LAYOUT)}>
      <Escaped value={text} plain={LAYOUT} />
    </span>
  );
}

/** Lists the watchers that are furthest behind, across all members. */
import { type ReportedWatcher, WATCHERS_MAX } from '@quorate/member/serving';
import { EVERY_KEY_FROM } from '@quorate/state-machine';
import type { WatcherView } from '@quorate/ui/protocol/cluster';
import { memberIdText } from '../../common/member-id.js';
import { jsonKey } from '../common/bytes.js';
import type { PollRound } from './report-poller.js';

/** Returns undefined if the round did not ask for watchers. */
export function watchersOf({ members }: PollRound): readonly WatcherView[] | undefined {
  if (members.every(({ report }) => report?.worstWatchers === undefined)) return undefined;
  return members
    .flatMap(({ info, report }) => report?.worstWatchers?.map((watcher) => viewOf(info.id, watcher)) ?? [])
    .toSorted((left, right) => right.behind - left.behind || Number(right.isPaused) - Number(left.isPaused))
    .slice(0, WATCHERS_MAX);
}

function viewOf(memberId: number, watcher: ReportedWatcher): WatcherView {
  const { key, rangeEnd, isCut, behind, isPaused, address, user } = watcher;
  const range = rangeOf(key, rangeEnd);
  return {
    memberId: memberIdText(memberId),
    key: jsonKey(key),
    range,
    rangeEnd: range === 'between' ? jsonKey(rangeEnd ?? '') : undefined,
    isCut,
    behind,
    isPaused,
    address,
    user: user === undefined ? undefined : jsonKey(user),
  };
}

function rangeOf(key: string, rangeEnd: string | undefined): WatcherView['range'] {
  if (rangeEnd === undefined) return 'key';
  if (rangeEnd === EVERY_KEY_FROM) return key === '' || key === '\0' ? 'all' : 'from';
  const last = key.length - 1;
  return rangeEnd === key.slice(0, last) + String.fromCharCode(key.charCodeAt(last) + 1) ? 'prefix' : 'between';
}

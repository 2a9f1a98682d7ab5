/**
 * The page's one stream: an overview each second, new events, and the watchers or slow requests for a page that shows
 * them.
 */
import { type AccessRequest, EVERY_KEY_FROM } from '@quorate/store';
import type { ClusterCalls, Overview, StreamMessage } from '@quorate/ui/protocol/cluster';
import type { PageCallContext, SendMessage } from '../common/call.js';
import { CallError } from '../common/errors.js';
import { eventsAfter } from './events.js';
import { slowRequestsOf } from './operations.js';
import { memberNameLookup, overviewOf } from './overview.js';
import { type PollRound, ReportPoller } from './report-poller.js';
import { watchersOf } from './watchers.js';

const MONITOR: AccessRequest = { kind: 'monitor' };
const EVERY_KEY: AccessRequest = { kind: 'watch', key: '\0', rangeEnd: EVERY_KEY_FROM };

/** The overview of each round, which all streams share. */
const overviews = new WeakMap<PollRound, Overview>();

/**
 * Sends rounds until the call ends. A page that reads slowly misses rounds, but no events, and nothing is queued for
 * it.
 */
export async function streamOverview(
  { watchers = false, slowRequests = false }: ClusterCalls['stream']['request'],
  { door, signal }: Pick<PageCallContext, 'door' | 'signal'>,
  send: SendMessage<StreamMessage>,
): Promise<void> {
  const { reports } = door;
  if (reports === undefined) throw new CallError(501, 'unsupported', 'this member does not provide status reports');

  let unsent: PollRound | undefined;
  let wake: (() => void) | undefined;
  const stop = ReportPoller.of(reports).listen({
    get wantsWatchers(): boolean {
      return watchers && door.stillMay(MONITOR);
    },
    round: (round) => {
      unsent = round;
      wake?.();
    },
  });
  signal.addEventListener('abort', () => wake?.(), { once: true });

  try {
    for (let position = 0; !signal.aborted; ) {
      // A repair has replaced the member's report source. End the stream, so that the page reconnects to the new one.
      if (door.reports !== reports) {
        throw new CallError(503, 'stopped', "the stream was closed because this member's data was repaired");
      }

      const round = unsent;
      unsent = undefined;
      if (round === undefined) {
        await new Promise<void>((resolve) => {
          wake = resolve;
        });
        continue;
      }

      const overview = overviews.get(round) ?? overviewOf(round);
      overviews.set(round, overview);
      const events = eventsAfter(position, round, memberNameLookup(round));
      position = Math.max(position, ...round.events.map((event) => event.position));

      await send({
        overview:
          door.stillMay(EVERY_KEY) || door.stillMay(MONITOR) ? { ...overview, keys: round.status.keys } : overview,
        events,
        ...(watchers && { watchers: door.stillMay(MONITOR) ? watchersOf(round) : 'denied' }),
        ...(slowRequests && { slowRequests: door.stillMay(MONITOR) ? slowRequestsOf(round) : 'denied' }),
      });
    }
  } finally {
    stop();
  }
}

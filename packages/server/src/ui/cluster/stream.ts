/**
 * The page's one stream: an overview each second, new events, and the watchers or slow requests for a page that shows
 * them.
 */
import { hash } from 'node:crypto';
import { type AccessRequest, type AuthState, EVERY_KEY_FROM } from '@quorate/state-machine';
import type { ClusterCalls, Overview, StreamMessage } from '@quorate/ui/protocol/cluster';
import { toStoredName } from '../../auth/callers.js';
import type { PageCallContext, SendMessage } from '../common/call.js';
import { CallError } from '../common/errors.js';
import { eventsAfter } from './events.js';
import { slowRequestsOf, withoutBackupLocation } from './operations.js';
import { memberNameLookup, overviewOf } from './overview.js';
import { type PollRound, ReportPoller } from './report-poller.js';
import { watchersOf } from './watchers.js';

const MONITOR: AccessRequest = { kind: 'monitor' };
const EVERY_KEY: AccessRequest = { kind: 'watch', key: '\0', rangeEnd: EVERY_KEY_FROM };

/** The overviews of each round, which all streams share. */
const overviews = { whole: new WeakMap<PollRound, Overview>(), redacted: new WeakMap<PollRound, Overview>() };

function overviewFor(round: PollRound, mayMonitor: boolean): Overview {
  const known = mayMonitor ? overviews.whole : overviews.redacted;
  const overview = known.get(round) ?? overviewOf(mayMonitor ? round : withoutBackupLocation(round));
  known.set(round, overview);
  return overview;
}

function digestOfPermissions({ users, roles }: AuthState, user: string | undefined): string {
  const names = user === undefined ? undefined : users.get(toStoredName(user))?.roles;
  return hash('sha256', JSON.stringify([names?.map((name) => roles.get(name) ?? name)])).slice(0, 16);
}

/**
 * Sends rounds until the call ends. A page that reads slowly misses rounds, but no events, and nothing is queued for
 * it.
 */
export async function streamOverview(
  { watchers = false, slowRequests = false }: ClusterCalls['stream']['request'],
  { executor, signal, user }: Pick<PageCallContext, 'executor' | 'signal' | 'user'>,
  send: SendMessage<StreamMessage>,
): Promise<void> {
  const { reports } = executor;
  if (reports === undefined) throw new CallError(501, 'unsupported', 'this member does not provide status reports');

  let unsent: PollRound | undefined;
  let access: { readonly revision: number; readonly digest: string } | undefined;
  let wake: (() => void) | undefined;
  const stop = ReportPoller.of(reports).listen({
    get wantsWatchers(): boolean {
      return watchers && executor.stillMay(MONITOR);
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
      if (executor.reports !== reports) {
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

      const { auth } = executor.rights();
      if (access?.revision !== auth.revision) {
        access = { revision: auth.revision, digest: digestOfPermissions(auth, user) };
      }
      const overview = overviewFor(round, executor.stillMay(MONITOR));
      const events = eventsAfter(position, round, memberNameLookup(round));
      position = Math.max(position, ...round.events.map((event) => event.position));

      await send({
        overview:
          executor.stillMay(EVERY_KEY) || executor.stillMay(MONITOR)
            ? { ...overview, keys: round.status.keys }
            : overview,
        access: access.digest,
        events,
        ...(watchers && { watchers: executor.stillMay(MONITOR) ? watchersOf(round) : 'denied' }),
        ...(slowRequests && { slowRequests: executor.stillMay(MONITOR) ? slowRequestsOf(round) : 'denied' }),
      });
    }
  } finally {
    stop();
  }
}

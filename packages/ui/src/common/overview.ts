/** Receives the event stream in which the serving member reports the cluster's state every second. */
import { batch, computed, type ReadonlySignal, signal } from '@preact/signals';
import { useEffect } from 'preact/hooks';
import type { ClusterEvent, Health, Overview, StreamMessage } from '../protocol/cluster.js';
import { CallError } from './calls.js';
import { connection, markConnected, markDisconnected } from './connection.js';
import { route } from './route.js';
import { useStream } from './stream.js';

/** Milliseconds for which overviews are kept. The members keep none. */
export const RETENTION_MS = 600_000;
const EVENTS_MAX = 200;
/** The statuses of a stream that has lost its member. With any other, the member has refused the stream. */
const LOST_STATUSES = [0, 502, 503, 504];

/** An overview with its arrival time. The overview's `agoMs` fields are relative to that time. */
export interface TimedOverview {
  readonly atMs: number;
  readonly overview: Overview;
}

export interface DatedEvent extends ClusterEvent {
  readonly atMs: number;
}

const recentOverviews = signal<readonly TimedOverview[]>([]);
const recentEvents = signal<readonly DatedEvent[]>([]);
const latestWatchers = signal<StreamMessage['watchers']>(undefined);
const latestSlowRequests = signal<StreamMessage['slowRequests']>(undefined);
const latestAccess = signal<string | undefined>(undefined);
const latestOthers = signal<Overview['members']>([]);
const failure = signal<unknown>(undefined);

/** The recent overviews, oldest first. */
export const samples: ReadonlySignal<readonly TimedOverview[]> = recentOverviews;
export const overview: ReadonlySignal<Overview | undefined> = computed(() => recentOverviews.value.at(-1)?.overview);
/** The other members that serve clients. Unlike the overview, they stay known when the stream ends. */
export const otherMembers: ReadonlySignal<Overview['members']> = latestOthers;
/** The revision of the serving member's store, or 0 before the first overview. */
export const revision: ReadonlySignal<number> = computed(() => overview.value?.revision ?? 0);
/** The recent cluster events, newest first. */
export const events: ReadonlySignal<readonly DatedEvent[]> = recentEvents;
/** The cluster's watchers. Set only while the Watchers page is open. */
export const watchers: ReadonlySignal<StreamMessage['watchers']> = latestWatchers;
/** The latest slow requests. Set only while the Slow requests page is open. */
export const slowRequests: ReadonlySignal<StreamMessage['slowRequests']> = latestSlowRequests;
/** The reason why the stream is down, if it is. */
export const streamError: ReadonlySignal<unknown> = failure;
/** A text that changes with the user's permissions. */
export const access: ReadonlySignal<string | undefined> = latestAccess;
/** Whether the page is in touch with a cluster that has a leader. Otherwise no loaded state is known to be current. */
export const isLive: ReadonlySignal<boolean> = computed(() => {
  const latest = overview.value;
  if (!connection.value.isUp) return false;
  return latest === undefined || (latest.leaderId !== undefined && latest.health.state !== 'no-quorum');
});

export const HEALTH_LABELS: Readonly<Record<Health['state'], string>> = {
  healthy: 'Healthy',
  degraded: 'Needs attention',
  refusing: 'Refusing requests',
  stalled: 'No write commits',
  electing: 'No leader',
  'no-quorum': 'No quorum',
};

function receive(message: StreamMessage): void {
  const atMs = Date.now();
  batch(() => {
    markConnected();
    const { members, selfId } = message.overview;
    latestOthers.value = members.filter(({ id, clientAddress }) => id !== selfId && clientAddress !== '');
    latestAccess.value = message.access;
    latestWatchers.value = message.watchers;
    latestSlowRequests.value = message.slowRequests;

    // A stream that is opened again begins with the latest overview, and with all events.
    if (message.overview.clockMs !== overview.peek()?.clockMs) {
      recentOverviews.value = [
        ...recentOverviews.peek().filter((old) => atMs - old.atMs < RETENTION_MS),
        { atMs, overview: message.overview },
      ];
    }

    const known = new Set(recentEvents.peek().map(({ key }) => key));
    const added = message.events
      .filter(({ key }) => !known.has(key))
      .map((event) => ({ ...event, atMs: atMs - event.agoMs }));
    if (added.length === 0) return;
    recentEvents.value = [...added.toReversed(), ...recentEvents.peek()]
      .toSorted((left, right) => right.atMs - left.atMs)
      .slice(0, EVENTS_MAX);
  });
}

function forget(): void {
  batch(() => {
    markConnected();
    recentOverviews.value = [];
    latestAccess.value = undefined;
    latestWatchers.value = undefined;
    latestSlowRequests.value = undefined;
  });
}

/** Keeps the stream open. Only the app shell (frame/app.tsx) calls this. */
export function useOverviewStream(): void {
  const { page } = route.value;
  const wanted = { watchers: page === 'watchers', slowRequests: page === 'slow-requests' };
  const { error } = useStream('stream', wanted, receive);
  useEffect(() => {
    failure.value = error;
    if (error instanceof CallError && LOST_STATUSES.includes(error.status)) markDisconnected();
    else if (error !== undefined) forget();
  }, [error]);

  // Clear the data on unmount: the next user of this tab may have other permissions.
  useEffect(() => forget, []);
}

/** Formats the members' events as messages for the web page. */
import type { JournalEventData } from '@quorate/member/serving';
import type { ClusterEvent } from '@quorate/ui/protocol/cluster';
import type { MemberEvent, PollRound } from './report-poller.js';

type EventDescription = readonly [level: ClusterEvent['level'], text: string];

/** Returns undefined for an event of a later release. */
function describeEvent(
  event: JournalEventData,
  self: string,
  nameOf: (id: number) => string,
): EventDescription | undefined {
  switch (event.name) {
    case 'recovered':
      return ['info', `${self} started`];
    case 'forced-new-cluster':
      return ['warn', `${self} was forced to continue alone`];
    case 'role':
      return ['info', `${self} became the leader of term ${event.data.term}`];
    case 'cluster-version':
      return ['info', `${self} raised the cluster version to ${event.data.to}`];
    case 'member-added':
      return ['info', `${event.data.name || nameOf(event.data.id)} was added`];
    case 'member-replaced':
      return ['warn', `${event.data.name} joined again with an empty data directory`];
    case 'member-promoted':
      return ['info', `${nameOf(event.data.id)} became a voter`];
    case 'member-removed':
      return ['info', `${nameOf(event.data.id)} was removed`];
    case 'snapshot-end':
      return ['info', `${self} wrote a snapshot`];
    case 'snapshot-installed':
      return ['info', `${self} installed a snapshot from ${nameOf(event.data.from)}`];
    case 'no-space':
      return event.data.action === 'activate'
        ? ['warn', `${self} reached its quota`]
        : ['info', `${self} is below its quota again`];
    case 'slow-turn': {
      const { milliseconds, diskMs } = event.data;
      const cause = 2 * diskMs > milliseconds ? ', mostly waiting for the disk' : '';
      return ['info', `${self} kept requests waiting for ${Math.round(milliseconds)} ms${cause}`];
    }
    case 'certificates-changed':
      return ['info', `${self} loaded new certificates`];
    case 'certificates-refused':
      return ['warn', `${self} rejected the new certificates and kept the old ones`];
    case 'network.disconnected':
      return ['warn', `${self} lost its connection to ${nameOf(event.data.peer)}`];
    default:
      event satisfies never;
      return undefined;
  }
}

/** Returns the round's events after `position`, the oldest first. */
export function eventsAfter(
  position: number,
  round: PollRound,
  nameOf: (id: number) => string,
): readonly ClusterEvent[] {
  return round.events.flatMap((event: MemberEvent) => {
    const { memberId, run, number, atMs } = event;
    const description =
      event.position > position
        ? describeEvent(event as unknown as JournalEventData, nameOf(memberId), nameOf)
        : undefined;
    if (description === undefined) return [];
    const [level, text] = description;
    return { key: `${memberId} ${run} ${number}`, agoMs: Math.round(round.nowMs - atMs), level, text };
  });
}

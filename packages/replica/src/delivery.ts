/** Passes each message from a peer to the component that handles it. */
import type { MemberId, Message } from '@quorate/raft';
import type { Raft } from '@quorate/raft/internal';
import type { PeerMessage } from '@quorate/transport/wire';
import type { MemberChecks } from './checks/checks.js';
import type { Quarantine } from './checks/quarantine.js';
import type { DirectoryIdTracker } from './members/directory-ids.js';
import type { GracefulStop } from './members/graceful-stop.js';
import type { Peers } from './members/peers.js';
import type { Priorities } from './members/priorities.js';
import { validateRaftMessage, validateSnapshotBegin } from './message-validation.js';
import type { Outbox } from './outbox.js';
import type { RequestRouter } from './requests/request-router.js';
import type { Snapshots } from './snapshots/snapshots.js';
import type { StoreTasks } from './store-tasks.js';
import type { LeaderlessTimer } from './timing/leaderless.js';

export interface Recipients {
  readonly raft: Raft;
  readonly peers: Peers;
  readonly outbox: Outbox;
  readonly router: RequestRouter;
  readonly snapshots: Snapshots;
  readonly storeTasks: StoreTasks;
  readonly checks: MemberChecks;
  readonly quarantine: Quarantine;
  readonly directoryIds: DirectoryIdTracker;
  readonly departure: GracefulStop;
  readonly priorities: Priorities;
  readonly leaderless: LeaderlessTimer;
}

function isAcknowledgement(raft: Raft, { type, term }: Message): boolean {
  return (type === 'append-response' || type === 'heartbeat-response') && term === raft.term;
}

/** Throws a WireError if the message is invalid. */
export function deliver(to: Recipients, from: MemberId, message: PeerMessage): void {
  switch (message.kind) {
    case 'raft':
      validateRaftMessage(message.message);
      if (isAcknowledgement(to.raft, message.message)) to.peers.acknowledgedBy(from);
      to.departure.received(message.message);
      if (to.storeTasks.overdue.holdIfRead(message.message) || to.snapshots.mustDrop(message.message)) break;
      if (to.quarantine.ignores(message.message)) break;
      to.directoryIds.received(message.message);
      if (!to.departure.ignores(message.message)) to.raft.step(message.message);
      if (message.message.type === 'heartbeat-response') to.outbox.spares.onResponse();
      break;

    case 'forward':
      to.router.receive(from, message);
      break;

    case 'forward-reply':
      to.leaderless.unreachableLeader.responded();
      to.router.receiveReply(from, message);
      break;

    case 'snapshot-begin':
    case 'snapshot-chunk':
    case 'snapshot-ack':
      if (message.kind === 'snapshot-begin') validateSnapshotBegin(message);
      to.snapshots.receive(from, message);
      break;

    case 'priority-request':
    case 'priority':
      to.priorities.receive(from, message);
      break;

    case 'check-request':
    case 'hash-request':
    case 'hash':
      to.checks.receive(from, message);
      break;

    case 'date-request':
    case 'date':
      to.storeTasks.outages.receive(from, message);
      break;
  }
}

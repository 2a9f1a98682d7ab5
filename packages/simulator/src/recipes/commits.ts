/**
 * Replays the committed log in a store of its own. A checker thus sees every change, whatever the members have
 * compacted or lost.
 */

import type { Entry } from '@quorate/raft';
import { containsCommand, decodeVersionEntry } from '@quorate/replica';
import { decodeCommand, StateMachine, type StoreEvent } from '@quorate/state-machine';
import type { World } from '../world/world.js';

/**
 * Receives the events of one revision, and its key time: the clock by which keys expire, which checks/leases.ts checks.
 */
export type CommitListener = (events: readonly StoreEvent[], keyTimeMs: number) => void;

export function followCommits({ rules, platform }: World, listener: CommitListener): void {
  const state = new StateMachine(platform);
  const waiting = new Map<number, Entry>();
  let next = 1;
  let outagesMs = 0;

  const apply = ({ type, data }: Entry): void => {
    if (type !== 'normal') return;
    state.raiseClusterVersion(decodeVersionEntry(data) ?? 0);
    if (!containsCommand(data)) return;
    const command = decodeCommand(platform, data);
    if (command.operation.kind === 'lease-expire') outagesMs += command.operation.date?.skippedMs ?? 0;
    const { events } = state.apply(command);
    if (events.length > 0) listener(events, state.timeMs + outagesMs);
  };

  const { onCommitted: onDecided } = rules;
  rules.onCommitted = (decided) => {
    onDecided(decided);
    waiting.set(decided.index, decided);
    for (let entry = waiting.get(next); entry !== undefined; entry = waiting.get(next)) {
      waiting.delete(next);
      next += 1;
      apply(entry);
    }
  };
}

/** The API calls behind the web UI's Playground page. */
import { setTimeout as sleep } from 'node:timers/promises';
import { type BaseCallContext, checks, conflict, type PageCallTable, stream, write } from '@quorate/server/page';
import type { PlaygroundCalls, PlaygroundUpdate } from '@quorate/ui/protocol/playground';
import { ActionRefused } from './actions.js';
import type { Playground } from './playground.js';

/** Milliseconds between two updates of a page. */
const UPDATE_MS = 150;

export function callsOf(playground: Playground): PageCallTable<PlaygroundCalls, BaseCallContext> {
  const act = async (action: Parameters<Playground['act']>[0]): Promise<Record<string, never>> => {
    await playground.act(action).catch((error: unknown) => {
      throw error instanceof ActionRefused ? conflict(error.message) : error;
    });
    return {};
  };

  return {
    playground: stream<object, PlaygroundUpdate, BaseCallContext>({}, async (_, { signal }, send) => {
      for (const next = playground.follow(); !signal.aborted; await sleep(UPDATE_MS)) await send(next());
    }),
    'playground/member': write(
      {
        kind: checks.oneOf('kill', 'start', 'pause', 'resume', 'wipe', 'isolate', 'reconnect', 'remove'),
        member: checks.name,
      },
      (given: PlaygroundCalls['playground/member']['request']) => act(given),
    ),
    'playground/link': write(
      { from: checks.name, to: checks.name, state: checks.oneOf('normal', 'slow', 'cut') },
      (given: PlaygroundCalls['playground/link']['request']) => act({ kind: 'link', ...given }),
    ),
    'playground/reads': write(
      { consistency: checks.oneOf('linearizable', 'serializable') },
      (given: PlaygroundCalls['playground/reads']['request']) => act({ kind: 'reads', ...given }),
    ),
    'playground/cluster': write(
      { kind: checks.oneOf('add', 'heal', 'reset') },
      (given: PlaygroundCalls['playground/cluster']['request']) => act(given),
    ),
  };
}

/** The playground: its current cluster, the actions on it, and the recent events and messages that pages read. */
import type {
  PlaygroundEvent,
  PlaygroundMessage,
  PlaygroundState,
  PlaygroundUpdate,
} from '@quorate/ui/protocol/playground';
import { ActionRefused, Actions, type PlaygroundAction } from './actions.js';
import { PlaygroundCluster } from './cluster.js';
import type { Announce } from './narrator.js';
import { Workspace } from './workspace.js';

const EVENTS_KEPT = 100;
const MESSAGES_KEPT = 100;

export interface PlaygroundOptions {
  /** Path of the program `quorate`. */
  readonly program: string;
  readonly members: number;
  readonly electionMs: number;
}

export class Playground {
  readonly #options: PlaygroundOptions;
  readonly #workspace: Workspace;
  readonly #stop = new AbortController();
  readonly #events: PlaygroundEvent[] = [];
  readonly #messages: { readonly id: number; readonly message: PlaygroundMessage }[] = [];
  /** The id of the latest event or message. */
  #lastId = 0;
  #cluster: PlaygroundCluster;
  /** Tail of the action queue: settles when all queued actions have finished. */
  #actionQueue: Promise<unknown> = Promise.resolve();

  constructor(options: PlaygroundOptions) {
    this.#options = options;
    this.#workspace = new Workspace(options.program);
    this.#cluster = this.#newCluster();
  }

  get dir(): string {
    return this.#workspace.dir;
  }

  get state(): PlaygroundState {
    return this.#cluster.state;
  }

  /** The client addresses of the running members, the leader's first. */
  get endpoints(): readonly string[] {
    return this.#cluster.running.map(({ address }) => address);
  }

  /** Resolves once the cluster has its first leader. */
  start(): Promise<void> {
    return this.#enqueue(() => this.#cluster.bootstrap(this.#stop.signal));
  }

  /** Returns a function that returns the state, with all that has happened since its previous call. */
  follow(): () => PlaygroundUpdate {
    let [eventId, messageId] = [0, this.#lastId];
    return () => {
      const events = this.#events.filter(({ id }) => id > eventId);
      const messages = this.#messages.filter(({ id }) => id > messageId).map(({ message }) => message);
      eventId = messageId = this.#lastId;
      return { state: this.state, events, messages };
    };
  }

  /** Rejects with ActionRefused if the action does not fit the cluster's state. */
  async act(action: PlaygroundAction | { readonly kind: 'reset' }): Promise<void> {
    const finish = await this.#enqueue(async () => {
      if (action.kind === 'reset') return await this.#reset();
      if (this.state.phase === 'starting') {
        throw new ActionRefused('The cluster did not start. Click "Start afresh" to try again.');
      }
      return await new Actions(this.#cluster, (text, why) => this.#announce('action', text, why)).run(action);
    });
    await finish?.();
  }

  /** Ends all members and deletes their data. */
  async close(): Promise<void> {
    this.#stop.abort();
    await this.#actionQueue;
    await this.#cluster.close();
    await this.#workspace.close();
  }

  #enqueue<Result>(work: () => Promise<Result>): Promise<Result> {
    const result = this.#actionQueue.then(() => {
      if (this.#stop.signal.aborted) throw new ActionRefused('The playground is stopping.');
      return work();
    });
    this.#actionQueue = result.catch(() => {});
    return result;
  }

  async #reset(): Promise<void> {
    const old = this.#cluster;
    this.#cluster = this.#newCluster();
    await old.close();
    this.#announce('action', 'You started afresh.', 'The old members and their data are gone. This is a new cluster.');
    await this.#cluster.bootstrap(this.#stop.signal);
  }

  #newCluster(): PlaygroundCluster {
    const { members: size, electionMs } = this.#options;
    const onMessage = (message: PlaygroundMessage): void => {
      if (this.#messages.push({ id: (this.#lastId += 1), message }) > MESSAGES_KEPT) this.#messages.shift();
    };
    return new PlaygroundCluster({ workspace: this.#workspace, size, electionMs, announce: this.#announce, onMessage });
  }

  readonly #announce: Announce = (tone, text, why = '') => {
    const event = { id: (this.#lastId += 1), atMs: Date.now(), tone, text, why };
    if (this.#events.push(event) > EVENTS_KEPT) this.#events.shift();
  };
}

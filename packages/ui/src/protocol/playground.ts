/** The calls of the Playground area. Only `quorate playground` serves them. */

export type LinkState = 'normal' | 'slow' | 'cut';
export type ReadConsistency = 'linearizable' | 'serializable';
export type MemberActionKind = 'kill' | 'start' | 'pause' | 'resume' | 'wipe' | 'isolate' | 'reconnect' | 'remove';

export interface ShownEntry {
  readonly index: number;
  readonly term: number;
  /** True if this member knows that the entry is committed. */
  readonly isCommitted: boolean;
}

/** A member. Unless its process runs, the role, the term and the log are the last ones that it reported. */
export interface PlaygroundMember {
  readonly name: string;
  /**
   * `wiped` is a stopped member without a data directory. `starting` has a process, but belongs to no cluster or reads
   * its log.
   */
  readonly process: 'starting' | 'running' | 'paused' | 'stopped' | 'wiped';
  readonly pid?: number;
  /** The host:port for clients. */
  readonly address: string;
  readonly role?: 'follower' | 'pre-candidate' | 'candidate' | 'leader' | 'learner' | 'removed';
  readonly term: number;
  /** Name of the member that this member believes to be the leader. */
  readonly leader?: string;
  /** Milliseconds since a leader's message reached this member. */
  readonly silentMs: number;
  readonly commitIndex: number;
  /** The last entries of the log, oldest first. */
  readonly log: readonly ShownEntry[];
}

export interface PlaygroundLink {
  readonly from: string;
  readonly to: string;
  readonly state: LinkState;
}

export type PlaygroundTone = 'plain' | 'ok' | 'warn' | 'bad';

export interface PlaygroundEvent {
  /** Number that grows with each event. */
  readonly id: number;
  /** Milliseconds since 1970. */
  readonly atMs: number;
  /** `action` marks the user's own clicks. */
  readonly tone: PlaygroundTone | 'action';
  /** The event's description, as one sentence. */
  readonly text: string;
  /** The reason or the consequence; may be empty. */
  readonly why: string;
}

/** A Raft message that has entered a link. Heartbeats and acknowledgements are left out. */
export interface PlaygroundMessage {
  readonly from: string;
  readonly to: string;
  readonly kind: 'entries' | 'vote-request' | 'vote';
  readonly term: number;
  readonly delayMs: number;
}

export type WriteOutcome = 'acknowledged' | 'refused' | 'unknown';

/** The linearizability checker's verdict on all operations since the consistency of reads was last chosen. */
export interface LinearizabilityVerdict {
  readonly kind: 'linearizable' | 'violation' | 'undecided';
  /** Number of acknowledged writes and successful reads that were checked. */
  readonly operations: number;
  readonly violations: number;
  /** Description of the latest violation. */
  readonly evidence?: string;
}

export interface PlaygroundClients {
  readonly consistency: ReadConsistency;
  readonly writes: Readonly<Record<WriteOutcome, number>>;
  readonly reads: { readonly succeeded: number; readonly failed: number };
  /** The latest writes, oldest first. `value` is the number that was written. */
  readonly latest: readonly {
    readonly value: number;
    readonly via: string;
    readonly outcome: WriteOutcome | 'pending';
  }[];
  readonly verdict: LinearizabilityVerdict;
}

export interface PlaygroundState {
  /** `lost`: so many voters were wiped that the others can never form a majority. */
  readonly phase: 'starting' | 'running' | 'lost';
  readonly summary: { readonly tone: PlaygroundTone; readonly text: string; readonly why: string };
  /** Name of the running member that leads in the highest term. */
  readonly leader?: string;
  readonly electionMs: number;
  /** Milliseconds that a message takes over a link. */
  readonly delaysMs: { readonly normal: number; readonly slow: number };
  readonly membersMax: number;
  readonly members: readonly PlaygroundMember[];
  /** One link for each pair of members. */
  readonly links: readonly PlaygroundLink[];
  readonly clients: PlaygroundClients;
}

export interface PlaygroundUpdate {
  readonly state: PlaygroundState;
  /** The events since the previous update. A stream's first update has all events that are still kept. */
  readonly events: readonly PlaygroundEvent[];
  /** The messages since the previous update. */
  readonly messages: readonly PlaygroundMessage[];
}

/** An action that does not fit the cluster's state fails with `conflict`. */
type Action<Request> = { request: Readonly<Request>; response: Record<string, never> };

export type PlaygroundCalls = {
  playground: { request: Record<string, never>; message: PlaygroundUpdate };
  'playground/member': Action<{ kind: MemberActionKind; member: string }>;
  'playground/link': Action<{ from: string; to: string; state: LinkState }>;
  'playground/reads': Action<{ consistency: ReadConsistency }>;
  /** Adds a member; heals all links and runs all members; or replaces the cluster with a new one. */
  'playground/cluster': Action<{ kind: 'add' | 'heal' | 'reset' }>;
};

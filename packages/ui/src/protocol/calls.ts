/** All calls of the page, by name. */
import type { ClusterCalls } from './cluster.js';
import type { KeysCalls } from './keys.js';
import type { PlaygroundCalls } from './playground.js';
import type { SampleCalls, SessionCalls } from './session.js';
import type { UsersCalls } from './users.js';
import type { WorkCalls } from './work.js';

export type ProtocolCalls = SessionCalls &
  SampleCalls &
  ClusterCalls &
  KeysCalls &
  WorkCalls &
  UsersCalls &
  PlaygroundCalls;

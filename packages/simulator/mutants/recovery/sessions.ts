/** Mutants that break client sessions, by which a client recovers from a lost response. */
import { type Edit, inStateMachine, inStore, type Mutant } from '../mutant.js';

function mutant(name: string, planted: string, ...edits: readonly Edit[]): Mutant {
  return { bug: 'own', kind: 'safety', name, planted, edits };
}

const inSessions = (find: string, replace: string): Edit => inStateMachine('write/sessions', find, replace);
const inNumbering = (find: string, replace: string): Edit => inStore('retries/request-ids', find, replace);
const inRetries = (find: string, replace: string): Edit => inStore('retries/retries', find, replace);

export const sessions: readonly Mutant[] = [
  mutant(
    'results-not-in-snapshots',
    'sessions: a snapshot has the sessions without their results',
    inSessions('usedMs, lowest, results }) => {', 'usedMs, lowest }) => { const results = new Map();'),
  ),
  mutant(
    'forgotten-not-in-snapshots',
    'sessions: a snapshot lacks the latest start of the forgotten sessions',
    inSessions('writer.varint(this.#evictedStartMs);', 'writer.varint(0);'),
    inSessions('writer.varint(evictedStartMs);', 'writer.varint(0);'),
  ),
  mutant(
    'forgotten-session-reopens',
    'sessions: an unknown session is opened, however early it started',
    inSessions('sinceMs <= this.#evictedStartOf(user) || ', ''),
  ),
  mutant(
    'evicted-session-reopens',
    'sessions: a session that is dropped for room does not count as forgotten',
    inSessions(
      'this.#evict(first(this.#largestUser(session.owner).sessions.values()));',
      '{ const owner = this.#largestUser(session.owner), { evictedStartMs } = owner; this.#evict(first(owner.sessions.values())); owner.evictedStartMs = evictedStartMs; }',
    ),
  ),
  mutant(
    'idle-user-is-forgotten',
    'sessions: a user without sessions leaves the table, and takes the latest forgotten start along',
    inSessions('this.#evictedStartMs = Math.max(this.#evictedStartMs, evictedStartMs);', ''),
  ),
  mutant(
    'number-below-lowest-applies',
    'sessions: a number whose result has been dropped is applied',
    inSessions(' || requestId.number < session.lowest', ''),
    inSessions('number < session.lowest || session.results.has(number)', 'session.results.has(number)'),
  ),
  mutant(
    'errors-not-recorded',
    'sessions: an error is marked as final, and not kept',
    inStateMachine('write/deduplicator', 'this.cacheResult(', "if (response.kind !== 'error') this.cacheResult("),
  ),
  mutant(
    'repetition-has-no-time',
    'sessions: the timestamp of a repeated lease command does not advance cluster time',
    inStateMachine('write/deduplicator', 'this.#control.advanceTime(operation);', ';'),
  ),
  mutant(
    'sessions-survive-enabling',
    'sessions: enabling or disabling authentication ends no session',
    inStateMachine('write/control', 'this.sessions.clear();', ';'),
  ),
  mutant(
    'follower-keeps-another-result',
    'sessions: a member at which no caller waits skips the reads of a numbered command',
    inStateMachine(
      'write/writer',
      'const cached = this.#output.cachedReads?.read(',
      'const cached = this.#output.resultsMax <= 0 ? undefined : this.#output.cachedReads?.read(',
    ),
  ),
  mutant(
    'refused-repetition-is-certain',
    'numbering: the refusal of a repetition is told as a certain failure',
    inNumbering("return this.isOutcomeUnknown ? 'unknown' : 'fail';", "return 'fail';"),
  ),
  mutant(
    'repeats-without-request-id',
    'numbering: a write without a request id is repeated after a lost response',
    inNumbering('session !== undefined && failure.isTransient', 'failure.isTransient'),
  ),
  mutant(
    'renumbers-in-doubt',
    'numbering: a write that may have been applied moves to a new session',
    inNumbering("if (this.isOutcomeUnknown)\n            return 'unknown';", ''),
  ),
  mutant(
    'drops-request-id-in-doubt',
    'numbering: a write that may have been applied goes without its request id to a member that takes none',
    inNumbering("return this.isDeduplicated ? 'retry' : 'unknown';", ';'),
  ),
  mutant(
    'lost-response-is-a-refusal',
    'retries: an attempt whose connection has closed leaves its write in no doubt',
    inRetries(
      "return { kind: 'unknown', isTransient: tryOtherMember };",
      "return { kind: 'refused', isTransient: tryOtherMember };",
    ),
  ),
  mutant(
    'refusal-hides-the-doubt',
    'retries: the caller gets the refusal of a repetition in place of an unknown outcome',
    inRetries('isAccurate ? failure : preserveUnknownOutcome(write, failure)', 'failure'),
  ),
];

/** Numbers the writes of an embedded member, and repeats those whose outcome the loss of a leader has left unknown. */

import { type CallOptions, type Clock, type NumberedWrite, Numbering, type Setback } from '@quorate/api';
import { backoffMs } from '@quorate/api/common/backoff';
import { type Command, encodeCommand, type Response, SEVENTH_VERSION, withTicket } from '@quorate/store';
import { nodePlatform } from '../adapters/system/platform.js';
import { type FailureCode, outcomeUnknown, type Result } from '../core/common/failure.js';
import type { LongListener } from '../core/requests/requests.js';
import { storeError } from '../member/key-value.js';
import { ownStoreOf } from '../member/owner-door.js';
import type { ServedDoor } from '../member/user-door.js';

/** Milliseconds before the second repetition. The pause doubles. */
const PAUSE_MS = 10;
const PAUSE_MS_MAX = 200;
const PASSING: ReadonlySet<FailureCode> = new Set(['outcome-unknown', 'no-leader', 'not-leader', 'timeout', 'busy']);

export interface RepeatOptions {
  readonly clock: Clock;
  /** The deadline of a call that has none of its own. */
  readonly timeoutMs: number;
  /** Whether another member could become the leader. A sole member saves the cost of sessions. */
  hasPeers(): boolean;
}

type Done = (result: Result<Response>) => void;

export class RepeatedWrites {
  readonly #options: RepeatOptions;
  readonly #numbering: Numbering;

  constructor(options: RepeatOptions) {
    this.#options = options;
    this.#numbering = new Numbering(options.clock);
  }

  execute(door: ServedDoor, command: Command, call: CallOptions, done: Done, long: LongListener | undefined): void {
    const { clock, timeoutMs } = this.#options;
    if (ownStoreOf(door).clusterVersion < SEVENTH_VERSION || !this.#options.hasPeers()) {
      door.execute(command, done, long);
      return;
    }
    const bytes = encodeCommand(nodePlatform, command);
    const endMs = clock.nowMs() + (call.deadlineMs ?? timeoutMs);
    const write = this.#numbering.begin();
    let retries = 0;
    let cancelDeadline: (() => void) | undefined;
    let isOver = false;
    const end = (report: () => void): void => {
      if (isOver) return;
      isOver = true;
      cancelDeadline?.();
      write.end();
      report();
    };
    const giveUp = (): void => end(() => done(outcomeUnknown));
    const answered: Done = (result) => {
      if (isOver) return;
      const setback = setbackOf(door, result, write);
      if (setback === undefined) write.succeeded();
      const verdict = setback === undefined ? 'fail' : write.failed(setback);
      if (verdict === 'resend') send();
      else if (verdict === 'retry') retry();
      else end(() => done(verdict === 'unknown' ? unknownAfter(result) : result));
    };
    const retry = (): void => {
      cancelDeadline ??= clock.after(endMs - clock.nowMs(), giveUp);
      const pauseMs = retries === 0 ? 0 : backoffMs(retries - 1, PAUSE_MS, PAUSE_MS_MAX);
      clock.after(pauseMs, () => (isOver || call.signal?.aborted === true ? giveUp() : send()));
      retries += 1;
    };
    const send = (): void => {
      const { ticket } = write;
      door.put(ticket === undefined ? bytes : withTicket(nodePlatform, bytes, ticket), {
        put: (revision) => answered({ ok: true, value: { kind: 'put', revision, previous: undefined } }),
        done: answered,
        long: long && ((answer, resultsMax) => end(() => long(answer, resultsMax))),
      });
    };
    send();
  }
}

/** Returns undefined for a success. */
function setbackOf(door: ServedDoor, result: Result<Response>, { isInDoubt }: NumberedWrite): Setback | undefined {
  if (!result.ok) {
    const isPassing = PASSING.has(result.code);
    // A first attempt has already waited for a leader, and its caller may decide whether to try again.
    return result.outcome === 'unknown'
      ? { kind: 'unknown', isPassing }
      : { kind: 'refused', isPassing: isPassing && isInDoubt };
  }
  const response = result.value;
  if (response.kind !== 'error') return undefined;
  if (response.isFinal === true) return { kind: 'final' };
  if (response.code === 'session-lost')
    return { kind: 'session-lost', openingMs: ownStoreOf(door).numbered.openingMs(door.user) };
  return { kind: response.code === 'result-not-kept' ? 'unknown' : 'refused', isPassing: false };
}

/** Returns the failure of a write that may have been applied, with the reason why its repetition has not told. */
function unknownAfter(result: Result<Response>): Result<Response> {
  if (!result.ok && result.outcome === 'unknown') return result;
  const response = result.ok ? result.value : undefined;
  const reason = result.ok ? (response?.kind === 'error' ? storeError(response).message : '') : result.message;
  return { ...outcomeUnknown, message: `${outcomeUnknown.message}; its repetition has failed: ${reason}` };
}

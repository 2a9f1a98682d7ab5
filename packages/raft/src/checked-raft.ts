/**
 * The public Raft class. Each method validates all its arguments first, so a rejected call has no effect.
 *
 * An invalid argument throws a RangeError that names the argument. A well-formed argument can still conflict with the
 * member's state, for example by naming an unknown Ready batch. Such an argument fails an assertion in the underlying
 * Raft implementation.
 */
import {
  checkBytes,
  checkConfigChange,
  checkEntries,
  checkEntry,
  checkInteger,
  checkOneOf,
  checkPosition,
  checkRecord,
  throwInvalidArgument,
} from './checks.js';
import type { StoredRaft } from './common/stored-raft.js';
import type {
  ConfigChange,
  ConfigState,
  Entry,
  InitialState,
  MemberId,
  Message,
  MessageType,
  ProposeResult,
  RaftConfig,
} from './common/types.js';
import { Raft } from './raft.js';

export class CheckedRaft extends Raft {
  /**
   * Validates the settings and the initial state. An initial state whose fields are valid but contradict each other
   * fails an assertion.
   * @throws RangeError if a setting or a field of `initial` is invalid.
   */
  constructor(config: RaftConfig, initial: InitialState) {
    super(checkedConfig(config, initial), withCheckedEntries(initial));
  }

  override step(message: Message): void {
    checkMessage(message);
    super.step(message);
  }

  override propose(data: Uint8Array): ProposeResult {
    checkBytes('data', data);
    return super.propose(data);
  }

  override proposeConfigChange(change: ConfigChange): ProposeResult {
    checkConfigChange(change);
    return super.proposeConfigChange(change);
  }

  override readIndex(context: number): boolean {
    checkInteger('context', context);
    return super.readIndex(context);
  }

  override transferLeadership(to: MemberId): boolean {
    checkInteger('to', to);
    return super.transferLeadership(to);
  }

  override persisted(readyId: number): void {
    checkInteger('readyId', readyId);
    super.persisted(readyId);
  }

  override applied(index: number): void {
    checkInteger('index', index);
    super.applied(index);
  }

  override applyConfigChange(entry: Entry): ConfigState {
    checkEntry('entry', entry);
    return super.applyConfigChange(entry);
  }

  override reportUnreachable(id: MemberId): void {
    checkInteger('id', id);
    super.reportUnreachable(id);
  }

  override reportSnapshot(id: MemberId, outcome: 'finished' | 'failed'): void {
    checkInteger('id', id);
    checkOneOf('outcome', outcome, ['finished', 'failed']);
    super.reportSnapshot(id, outcome);
  }

  override compact(index: number): void {
    if (index !== Number.POSITIVE_INFINITY) checkInteger('index', index);
    super.compact(index);
  }

  override entryTerm(index: number): number | undefined {
    checkInteger('index', index);
    return super.entryTerm(index);
  }
}

/**
 * Creates a Raft instance. The config and the initial state are validated, but its entries and the arguments of later
 * method calls are not.
 */
export function openRaft(config: RaftConfig, initial: StoredRaft): Raft {
  return new Raft(checkedConfig(config, initial), initial);
}

function checkedConfig(config: RaftConfig, initial: StoredRaft): RaftConfig {
  checkRecord('config', config);
  checkInitial(initial);
  const { random } = config;
  return typeof random === 'function'
    ? { ...config, random: (bound) => checkRandomResult(random(bound), bound) }
    : config;
}

/**
 * The integer and boolean fields to validate for each message type. The common fields `to`, `from` and `term` are not
 * listed.
 */
const FIELDS: Readonly<
  Record<MessageType, { readonly integers: readonly string[]; readonly flags: readonly string[] }>
> = {
  append: { integers: ['previousIndex', 'previousTerm', 'commit'], flags: [] },
  'append-response': { integers: ['index', 'hintIndex', 'hintTerm'], flags: ['rejected'] },
  heartbeat: { integers: ['commit', 'readContext'], flags: [] },
  'heartbeat-response': { integers: ['readContext'], flags: [] },
  vote: { integers: ['lastIndex', 'lastTerm'], flags: ['transfer'] },
  'pre-vote': { integers: ['lastIndex', 'lastTerm'], flags: ['transfer'] },
  'vote-response': { integers: [], flags: ['granted'] },
  'pre-vote-response': { integers: [], flags: ['granted'] },
  'install-snapshot': { integers: [], flags: [] },
  'timeout-now': { integers: [], flags: [] },
  'transfer-leader': { integers: ['transferee'], flags: [] },
  'read-index': { integers: ['context'], flags: [] },
  'read-index-response': { integers: ['context', 'index'], flags: [] },
};

function checkMessage(message: Message): void {
  checkRecord('message', message);
  const { type } = message;
  checkOneOf('message.type', type, Object.keys(FIELDS));

  const { integers, flags } = FIELDS[type];
  const fields = message as unknown as Readonly<Record<string, unknown>>;
  checkInteger('message.to', message.to, 1);
  checkInteger('message.from', message.from, 1);
  checkInteger('message.term', message.term, 1);
  for (const name of integers) checkInteger(name, fields[name]);
  for (const name of flags) {
    if (typeof fields[name] !== 'boolean') throwInvalidArgument(name, fields[name], 'true or false');
  }

  if (type === 'install-snapshot') checkPosition('snapshot', message.snapshot);
  else if (type === 'append') checkEntries('entries', message.entries, message.previousIndex, message.previousTerm);
}

function checkInitial(initial: StoredRaft): void {
  checkRecord('initial', initial);
  const { hardState, applied, compacted } = initial;
  checkRecord('hardState', hardState);
  checkInteger('hardState.term', hardState.term);
  checkInteger('hardState.vote', hardState.vote);
  checkInteger('hardState.commit', hardState.commit);
  checkPosition('applied', applied);
  checkRecord('compacted', compacted);
  checkInteger('compacted.index', compacted.index);
  checkInteger('compacted.term', compacted.term);
}

function withCheckedEntries(initial: InitialState): InitialState {
  checkEntries('entries', initial.entries, initial.compacted.index, initial.compacted.term);
  return initial;
}

/**
 * Validates a result of the caller's random() function, which is used to choose the election timeout. With a bad value,
 * a member might start an election immediately, or never start one.
 */
function checkRandomResult(value: number, bound: number): number {
  if (!(Number.isSafeInteger(value) && value >= 0 && value < bound)) {
    throwInvalidArgument('the result of random()', value, `an integer in [0, ${bound})`);
  }
  return value;
}

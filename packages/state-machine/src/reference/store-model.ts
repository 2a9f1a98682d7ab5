/**
 * A naive reference model for testing the store. It keeps a full copy of the map for every readable revision and scans
 * it for each request. Responses use the format of comparable().
 */
import { updatedValue } from '@quorate/proto/updates';
import { LEASE_TTL_SECONDS_MAX } from '../keyspace/leases.js';
import type {
  Alarm,
  Command,
  Compare,
  ErrorResponse,
  KeyRange,
  LeaseId,
  LeaseInfo,
  Operation,
  PutOperation,
  PutUpdate,
  RangeOperation,
  StoreErrorCode,
  TxnOperation,
  WriteLimits,
} from '../model/types.js';
import { putOf } from '../model/types.js';
import { type ModelEvent, type ModelValue, showModelValue, text } from './model-format.js';

type State = ReadonlyMap<string, ModelValue>;

/** Placeholder for states that compaction has discarded. */
const COMPACTED_STATE: State = new Map();

type Control = Exclude<Command['operation'], Operation | { readonly kind: 'compact' | 'raise-revision' | 'auth' }>;

class Refusal extends Error {
  readonly response: ErrorResponse;

  constructor(code: StoreErrorCode, position?: number) {
    super(code);
    this.response = { kind: 'error', code, ...(position !== undefined && { position }) };
  }
}

function inRange(key: string, { key: from, rangeEnd }: KeyRange): boolean {
  return rangeEnd === undefined ? key === from : key >= from && (rangeEnd === '\0' || key < rangeEnd);
}

function boundedIncrementsIn(operation: Operation): readonly Operation[] {
  if (operation.kind === 'txn') return [...operation.success, ...operation.failure].flatMap(boundedIncrementsIn);
  return operation.kind === 'put' && operation.update?.bounds !== undefined ? [operation] : [];
}

const byKey = ([left]: [string, ModelValue], [right]: [string, ModelValue]): number => (left < right ? -1 : 1);

export class StoreModel {
  /** states[r] is the key-value map at revision r. Revisions start at 1, so states[0] is a placeholder. */
  states: State[] = [new Map(), new Map()];
  compactRevision = 0;
  timeMs = 0;
  /** Version of the cluster: see StateMachine.clusterVersion. */
  clusterVersion = 1;
  leases: Map<LeaseId, LeaseInfo> = new Map();
  alarms: Alarm[] = [];
  /** Events since the last compaction. */
  log: ModelEvent[] = [];
  readonly #operationsMax: number;

  constructor(operationsMax: number) {
    this.#operationsMax = operationsMax;
  }

  get revision(): number {
    return this.states.length - 1;
  }

  get latest(): State {
    return this.states[this.revision] as State;
  }

  clone(): StoreModel {
    const copy = new StoreModel(this.#operationsMax);
    copy.states = [...this.states];
    copy.compactRevision = this.compactRevision;
    copy.timeMs = this.timeMs;
    copy.clusterVersion = this.clusterVersion;
    copy.leases = new Map(this.leases);
    copy.alarms = [...this.alarms];
    copy.log = [...this.log];
    return copy;
  }

  /** Keys attached to the lease. */
  leaseKeys(lease: LeaseId): string[] {
    return [...this.latest]
      .filter(([, item]) => item.lease === lease)
      .map(([key]) => key)
      .toSorted();
  }

  /** Returns the events for a key range, in order. The revisions `from` and `to` are both inclusive. */
  history(range: KeyRange, from: number, to: number): ModelEvent[] {
    return this.log
      .filter(({ key, revision }) => inRange(key, range) && revision >= from && revision <= to)
      .filter((event, index, all) => {
        // At the compaction revision itself, only the last event of each key survives.
        const isLast = !all.some(
          ({ key, revision }, other) => other > index && key === event.key && revision === event.revision,
        );
        return event.revision > this.compactRevision || isLast;
      })
      .map((event) => (event.revision - 1 < this.compactRevision ? { ...event, previous: undefined } : event));
  }

  /** Applies a command. Returns its events and its response, in the format of comparable(). */
  apply({ operation, limits, timeMs = 0 }: Command): { response: unknown; events: readonly ModelEvent[] } {
    this.timeMs = Math.max(this.timeMs, timeMs);
    try {
      if (operation.kind === 'compact') {
        return { response: this.#compact(operation.revision), events: [] };
      }
      if (operation.kind === 'raise-revision') {
        return { response: this.#raiseRevision(operation.revision), events: [] };
      }
      if (operation.kind === 'auth') throw new Error('the reference model does not support auth operations');
      if (operation.kind !== 'put' && operation.kind !== 'delete' && operation.kind !== 'txn') {
        const known = this.log.length;
        return { response: this.#applyControl(operation), events: this.log.slice(known) };
      }

      this.#checkShape(operation, this.#operationsMax);
      this.#checkWrites(operation);
      this.#checkAlarms(operation);

      const run = new CommandExecution(this, limits);
      const response = run.execute(operation);
      this.#commit(run);
      return { response, events: run.events };
    } catch (error) {
      if (error instanceof Refusal) {
        return { response: error.response, events: [] };
      }
      throw error;
    }
  }

  #commit(run: CommandExecution): void {
    for (const [lease, info] of run.leases) this.leases.set(lease, info);
    if (run.changed) this.states.push(run.state);
    this.log.push(...run.events);
    for (const lease of run.detachedFrom) {
      if (this.leases.get(lease)?.ttlMs !== undefined && this.leaseKeys(lease).length === 0) this.leases.delete(lease);
    }
  }

  #checkAlarms(operation: Operation): void {
    const mayPut = (nested: Operation): boolean =>
      nested.kind === 'put' || (nested.kind === 'txn' && [...nested.success, ...nested.failure].some(mayPut));
    if (this.#hasAlarm('corrupt')) {
      throw new Refusal('corrupt');
    }
    if (this.#hasAlarm('no-space') && mayPut(operation) && !('useReserve' in operation)) {
      throw new Refusal('no-space');
    }
  }

  #hasAlarm(kind: Alarm['alarm']): boolean {
    return this.alarms.some(({ alarm }) => alarm === kind);
  }

  #applyControl(operation: Control): unknown {
    const { revision } = this;
    if ('timeMs' in operation) {
      this.timeMs = Math.max(this.timeMs, operation.timeMs);
    }

    const skippedMs =
      operation.kind === 'lease-expire' && this.clusterVersion >= 5 ? (operation.date?.skippedMs ?? 0) : 0;
    for (const [lease, info] of skippedMs === 0 ? [] : this.leases) {
      if (info.ttlMs !== undefined) this.leases.set(lease, { ...info, deadlineMs: info.deadlineMs - skippedMs });
    }

    if (this.#hasAlarm('corrupt') && operation.kind !== 'alarm' && operation.kind !== 'lease-renew') {
      throw new Refusal('corrupt');
    }

    switch (operation.kind) {
      case 'alarm':
        return { kind: 'alarm', revision, alarms: this.#setAlarm(operation.action, operation) };

      case 'lease-grant':
        if (this.#hasAlarm('no-space') && operation.useReserve !== true) {
          throw new Refusal('no-space');
        }
        if (operation.lease === 0n) {
          throw new Refusal('lease-not-found');
        }
        if (operation.ttlSeconds > LEASE_TTL_SECONDS_MAX) {
          throw new Refusal('lease-ttl-too-large');
        }
        if (this.leases.has(operation.lease)) {
          throw new Refusal('lease-exists');
        }
        return this.#extendLease(operation.lease, Math.max(1, operation.ttlSeconds));

      case 'lease-renew': {
        const { ttlSeconds, ttlMs } = this.#lease(operation.lease);
        // From cluster version 3 on, a renewal grants extra time on top of the TTL: 10% of the TTL, but at most one
        // second.
        const slackMs = this.clusterVersion < 3 ? 0 : Math.min(1_000, 100 * ttlSeconds);
        return this.#extendLease(operation.lease, ttlSeconds, slackMs, ttlMs);
      }

      case 'lease-revoke':
        this.#lease(operation.lease);
        return this.#endLeases([operation.lease]);

      case 'lease-expire': {
        const due = operation.leases.filter((lease) => {
          const { deadlineMs = Infinity, ttlMs } = this.leases.get(lease) ?? {};
          const isAbandoned = this.clusterVersion >= 4 && ttlMs !== undefined && this.leaseKeys(lease).length === 0;
          return deadlineMs <= this.timeMs || isAbandoned;
        });
        return this.#endLeases([...new Set(due)]);
      }

      default:
        return operation satisfies never;
    }
  }

  #lease(lease: LeaseId): LeaseInfo {
    const info = this.leases.get(lease);
    if (info === undefined) {
      throw new Refusal('lease-not-found');
    }
    return info;
  }

  #extendLease(lease: LeaseId, ttlSeconds: number, slackMs = 0, ttlMs?: number): unknown {
    const deadlineMs = this.timeMs + (ttlMs ?? 1000 * ttlSeconds) + slackMs;
    this.leases.set(lease, { lease, ttlSeconds, deadlineMs, ...(ttlMs !== undefined && { ttlMs }) });
    return { kind: 'lease', revision: this.revision, lease, ttlSeconds };
  }

  #endLeases(leases: readonly LeaseId[]): unknown {
    for (const lease of leases) {
      const run = new CommandExecution(this, undefined);
      run.deleteKeys(this.leaseKeys(lease));
      this.leases.delete(lease);
      this.#commit(run);
    }
    return { kind: 'lease-end', revision: this.revision, ended: leases };
  }

  #setAlarm(action: 'activate' | 'deactivate', { member, alarm }: Alarm): Alarm[] {
    const others = this.alarms.filter((active) => active.member !== member || active.alarm !== alarm);
    const wasActive = others.length < this.alarms.length;
    this.alarms = others;
    if (action === 'activate') {
      this.alarms.push({ member, alarm });
    }
    return action === 'activate' || wasActive ? [{ member, alarm }] : [];
  }

  range(operation: RangeOperation): unknown {
    try {
      return this.rangeIn(operation, this.latest, this.revision);
    } catch (error) {
      if (error instanceof Refusal) {
        return error.response;
      }
      throw error;
    }
  }

  rangeIn(operation: RangeOperation, present: State, revision: number): unknown {
    this.checkRevision(operation);
    const state = operation.revision > 0 && operation.revision < revision ? this.states[operation.revision] : present;
    const all = [...(state as State)].filter(([key]) => inRange(key, operation)).toSorted(byKey);
    if (operation.countOnly) {
      return { kind: 'range', revision, keyValues: [], more: false, count: all.length };
    }

    const { minModRevision, maxModRevision, minCreateRevision, maxCreateRevision } = operation;
    const filtered = minModRevision + maxModRevision + minCreateRevision + maxCreateRevision !== 0;
    // etcd normally sorts before applying the limit. But if a request has no sort order and no revision filter, etcd
    // takes the first `limit + 1` keys in key order and sorts only those by the sort target.
    const cutFirst = operation.sortOrder === 'none' && operation.limit > 0 && !filtered;
    const chosen = (cutFirst ? all.slice(0, operation.limit + 1) : all)
      .filter(([, { mod }]) => maxModRevision === 0 || mod <= maxModRevision)
      .filter(([, { mod }]) => minModRevision === 0 || mod >= minModRevision)
      .filter(([, { create }]) => maxCreateRevision === 0 || create <= maxCreateRevision)
      .filter(([, { create }]) => minCreateRevision === 0 || create >= minCreateRevision);

    const field = ([key, item]: [string, ModelValue]): string | number =>
      operation.sortTarget === 'key' ? key : item[operation.sortTarget];
    const sign = operation.sortOrder === 'descending' ? -1 : 1;
    chosen.sort((left, right) => {
      const [a, b] = [field(left), field(right)];
      return a === b ? 0 : sign * (a < b ? -1 : 1);
    });

    const cut = operation.limit > 0 ? chosen.slice(0, operation.limit) : chosen;
    const keyValues = cut.map(([key, item]) => showModelValue(key, operation.keysOnly ? { ...item, value: '' } : item));
    return { kind: 'range', revision, keyValues, more: cut.length < chosen.length, count: all.length };
  }

  /**
   * Checks the revision of a read in a transaction. Revision -1 is accepted until the first compaction. In all other
   * cases, a negative revision is refused as compacted.
   */
  checkNestedRevision(operation: RangeOperation): void {
    if (operation.revision < (this.compactRevision === 0 ? -1 : 0)) {
      throw new Refusal('compacted');
    }
    this.checkRevision(operation);
  }

  checkRevision({ revision }: RangeOperation): void {
    if (revision > this.revision) {
      throw new Refusal('future-revision');
    }
    if (revision > 0 && revision < this.compactRevision) {
      throw new Refusal('compacted');
    }
  }

  #raiseRevision(revision: number): unknown {
    if (this.#hasAlarm('corrupt')) {
      throw new Refusal('corrupt');
    }
    const raised = Math.max(this.revision, revision) + 1;
    const { latest } = this;
    while (this.revision < raised) {
      this.states.push(latest);
    }
    return this.#compact(raised);
  }

  #compact(revision: number): unknown {
    if (this.#hasAlarm('corrupt')) {
      throw new Refusal('corrupt');
    }
    if (revision <= this.compactRevision) {
      throw new Refusal('compacted');
    }
    if (revision > this.revision) {
      throw new Refusal('future-revision');
    }

    // Discard states that can no longer be read.
    for (let at = this.compactRevision; at < revision; at += 1) {
      this.states[at] = COMPACTED_STATE;
    }
    this.log = this.log.filter((event) => event.revision >= revision);
    this.compactRevision = revision;
    return { kind: 'compact', revision: this.revision };
  }

  #checkShape(operation: Operation, budget: number): void {
    if (operation.kind === 'txn') {
      const { compares, success, failure } = operation;
      const left = budget - Math.max(compares.length, success.length, failure.length);
      if (left < 0) {
        throw new Refusal('too-many-operations');
      }

      for (const compare of compares) {
        if (compare.key === '') {
          throw new Refusal('key-empty');
        }
      }
      for (const nested of [...success, ...failure]) {
        this.#checkShape(nested, left);
      }
      return;
    }

    if (operation.key === '') {
      throw new Refusal('key-empty');
    }
    if (operation.kind === 'put' && operation.ignoreValue && operation.value.length > 0) {
      throw new Refusal('value-provided');
    }
    if (operation.kind === 'put' && operation.ignoreLease && operation.lease !== 0n) {
      throw new Refusal('lease-provided');
    }
    if (operation.kind === 'put' && (operation.update?.ttlMs ?? 0) > 1000 * LEASE_TTL_SECONDS_MAX) {
      throw new Refusal('lease-ttl-too-large');
    }
  }

  #checkWrites(operation: Operation): void {
    if (operation.kind === 'txn') {
      this.#writes(operation.success);
      this.#writes(operation.failure);
    }
  }

  #writes(branch: readonly Operation[]): { puts: string[]; deletes: KeyRange[] } {
    // Skip deletes of ranges that have no upper bound, because etcd ignores them when it checks a transaction for
    // duplicate keys.
    const deletes: KeyRange[] = branch
      .filter((operation) => operation.kind === 'delete')
      .filter(({ rangeEnd }) => rangeEnd !== '\0');

    const puts: string[] = [];
    const add = (key: string): void => {
      if (puts.includes(key) || deletes.some((deleted) => inRange(key, deleted))) {
        throw new Refusal('duplicate-key');
      }
      puts.push(key);
    };

    for (const nested of branch.filter((operation) => operation.kind === 'txn')) {
      const success = this.#writes(nested.success);
      const failure = this.#writes(nested.failure);
      for (const key of new Set([...success.puts, ...failure.puts])) {
        add(key);
      }
      deletes.push(...success.deletes, ...failure.deletes);
    }

    for (const operation of branch.filter((nested) => nested.kind === 'put')) {
      add(operation.key);
    }
    return { puts, deletes };
  }
}

/** Executes one command on a copy of the latest state. */
class CommandExecution {
  readonly state: Map<string, ModelValue>;
  readonly events: ModelEvent[] = [];
  /** Leases that the command has granted or renewed. */
  readonly leases: Map<LeaseId, LeaseInfo> = new Map();
  /** Leases from which a put or a single-key delete has detached a key. */
  readonly detachedFrom: Set<LeaseId> = new Set();
  readonly #putKeys = new Set<string>();
  /** The lease id that each of the command's puts proposes for its TTL. */
  readonly #newLeases: LeaseId[] = [];
  #boundedIncrements: readonly Operation[] = [];
  readonly #model: StoreModel;
  readonly #limits: WriteLimits | undefined;

  constructor(model: StoreModel, limits: WriteLimits | undefined) {
    this.#model = model;
    this.#limits = limits;
    this.state = new Map(model.latest);
  }

  get changed(): boolean {
    return this.events.length > 0;
  }

  get #revision(): number {
    return this.#model.revision + (this.changed ? 1 : 0);
  }

  execute(operation: Operation): unknown {
    // Validate against the current state before changing anything: first the puts, then the ranges.
    this.#check(operation, 'put', 0);
    this.#check(operation, 'range', 0);
    this.#boundedIncrements = boundedIncrementsIn(operation);
    return this.#run(operation, 0);
  }

  deleteKeys(keys: readonly string[]): void {
    for (const key of keys) {
      this.state.delete(key);
      this.#event('delete', key);
    }
  }

  #chosenBranch(operation: TxnOperation): readonly Operation[] {
    return operation.compares.every((compare) => this.#isTrue(compare)) ? operation.success : operation.failure;
  }

  #check(operation: Operation, kind: 'put' | 'range', depth: number): void {
    if (operation.kind === 'txn') {
      this.#chosenBranch(operation).forEach((nested) => this.#check(nested, kind, depth + 1));
    } else if (operation.kind === 'range' && kind === 'range') {
      this.#model.checkNestedRevision(operation);
    } else if (operation.kind === 'put' && kind === 'put') {
      this.#checkPut(operation, depth);
      if (operation.update !== undefined) this.#newLeases.push(operation.lease);
    }
  }

  #checkPut(operation: PutOperation, depth: number): void {
    if (this.#limits !== undefined && operation.key.length > this.#limits.keyBytesMax) {
      throw new Refusal('key-too-long');
    }
    if (this.#limits !== undefined && operation.value.length > this.#limits.valueBytesMax) {
      throw new Refusal('value-too-long');
    }

    const { update } = operation;
    const hasLease = this.#model.leases.has(operation.lease);
    const lacksLease = update === undefined && operation.lease !== 0n && !hasLease;
    const lacksKey = (operation.ignoreValue || operation.ignoreLease) && !this.#model.latest.has(operation.key);
    // Decide which error wins if both the key and the lease are missing: 'key-not-found' inside a transaction, and
    // 'lease-not-found' outside.
    if (lacksKey && (depth > 0 || !lacksLease)) {
      throw new Refusal('key-not-found');
    }
    if (lacksLease) {
      throw new Refusal('lease-not-found');
    }
    if (update !== undefined && hasLease) {
      throw new Refusal('lease-exists');
    }

    if (update?.computation !== undefined) {
      const value = this.#computeValue(operation, this.#model.latest.get(operation.key));
      if (this.#limits !== undefined && value.length > this.#limits.valueBytesMax) {
        throw new Refusal('value-too-long');
      }
    }
  }

  #computeValue({ value, update }: PutOperation, before: ModelValue | undefined): string {
    if (update?.computation === undefined) {
      return text(value);
    }
    const computed = updatedValue(
      update.computation,
      before && Uint8Array.from(before.value, (char) => char.charCodeAt(0)),
      value,
    );
    if (typeof computed === 'string') {
      throw new Refusal(computed);
    }
    return text(computed);
  }

  #leaseOf({ key, lease, update, ignoreLease }: PutOperation, before: ModelValue | undefined): LeaseId {
    if (ignoreLease || (before !== undefined && update?.computation !== undefined)) {
      return before?.lease ?? 0n;
    }
    if (update === undefined || update.ttlMs === 0) {
      return lease;
    }

    const { ttlMs } = update;
    const { timeMs, leases } = this.#model;
    const ttlLease = (id: LeaseId): LeaseInfo => {
      return { lease: id, ttlSeconds: Math.ceil(ttlMs / 1000), ttlMs, deadlineMs: timeMs + ttlMs };
    };

    const own = before && (this.leases.get(before.lease) ?? leases.get(before.lease));
    const isAlone = [...this.state].every(([other, item]) => other === key || item.lease !== own?.lease);
    const isShared = this.#model.clusterVersion >= 8 && this.#newLeases.filter((id) => id === lease).length > 1;
    if (own?.ttlMs !== undefined && isAlone && !isShared) {
      this.leases.set(own.lease, ttlLease(own.lease));
      return own.lease;
    }

    if (!this.leases.has(lease)) {
      this.leases.set(lease, ttlLease(lease));
    }
    return lease;
  }

  #isTrue(compare: Compare): boolean {
    const items = [...this.#model.latest].filter(([key]) => inRange(key, compare)).map(([, item]) => item);
    if (items.length === 0) {
      return (
        compare.target !== 'value' && this.#compares(compare, { value: '', create: 0, mod: 0, version: 0, lease: 0n })
      );
    }
    return items.every((item) => this.#compares(compare, item));
  }

  #compares(compare: Compare, item: ModelValue): boolean {
    let left: string | number | bigint;
    let right: string | number | bigint;
    if (compare.target === 'value') {
      [left, right] = [item.value, text(compare.operand)];
    } else {
      [left, right] = [item[compare.target], compare.operand];
    }
    return { equal: left === right, 'not-equal': left !== right, greater: left > right, less: left < right }[
      compare.result
    ];
  }

  #run(operation: Operation, depth: number): unknown {
    switch (operation.kind) {
      case 'put':
        return operation.update?.slots === undefined
          ? this.#put(operation)
          : this.#takeSlot(operation, operation.update);

      case 'delete': {
        const keys = [...this.state].filter(([key]) => inRange(key, operation)).toSorted(byKey);
        this.deleteKeys(keys.map(([key]) => key));
        if (operation.rangeEnd === undefined) for (const [, { lease }] of keys) this.detachedFrom.add(lease);
        const previous = operation.returnPrevious ? keys.map(([key, item]) => showModelValue(key, item)) : [];
        return { kind: 'delete', revision: this.#revision, deleted: keys.length, previous };
      }

      case 'range':
        return this.#model.rangeIn(operation, this.state, this.#revision);

      case 'txn': {
        const branch = this.#chosenBranch(operation);
        const responses = branch.map((nested) => this.#run(nested, depth + 1));
        const succeeded = operation.compares.every((compare) => this.#isTrue(compare));
        return { kind: 'txn', revision: depth === 0 ? this.#revision : 0, succeeded, responses };
      }

      default:
        return operation satisfies never;
    }
  }

  #takeSlot({ key: prefix, lease }: PutOperation, { slots = 0, ttlMs }: PutUpdate): unknown {
    const { leases, timeMs } = this.#model;
    const respond = (value: number): unknown => ({
      kind: 'put',
      revision: this.#revision,
      previous: undefined,
      value: `${value}`,
    });

    const taken = [...this.state].filter(
      ([key]) => key.startsWith(prefix) && /^(0|[1-9]\d*)$/.test(key.slice(prefix.length)),
    );
    let slot = 0;
    while (this.state.has(`${prefix}${slot}`)) slot++;

    const [oldest, held] = taken[0] ?? [];
    if (taken.length >= slots && oldest !== undefined && held !== undefined) {
      const leftMs = ((this.leases.get(held.lease) ?? leases.get(held.lease))?.deadlineMs ?? timeMs + ttlMs) - timeMs;
      slot = Number(oldest.slice(prefix.length));
      if (leftMs > 0 || taken.length > slots || slot >= slots) return respond(-Math.max(1, leftMs));
    }

    const value = Uint8Array.from(`${ttlMs}`, (digit) => digit.charCodeAt(0));
    const put = putOf(`${prefix}${slot}`, value, { lease, update: { computation: undefined, ttlMs } });
    this.#checkPut(put, 0);
    this.#put(put);
    return respond(Math.max(0, slots - taken.length - 1));
  }

  #put(operation: PutOperation): unknown {
    if (this.#putKeys.has(operation.key)) {
      throw new Refusal('duplicate-key');
    }
    this.#putKeys.add(operation.key);

    const before = this.state.get(operation.key);
    if (before === undefined && (operation.ignoreValue || operation.ignoreLease)) {
      throw new Refusal('key-not-found');
    }
    if (before === undefined && this.#limits !== undefined && this.state.size >= this.#limits.keysMax) {
      throw new Refusal('too-many-keys');
    }

    const revision = this.#model.revision + 1;
    const value = operation.ignoreValue ? (before?.value ?? '') : this.#computeValue(operation, before);
    const { min = -Infinity, max = Infinity } = operation.update?.bounds ?? {};
    if (Number(value) < min || Number(value) > max) {
      throw new Refusal('out-of-bounds', this.#boundedIncrements.indexOf(operation));
    }

    const lease = this.#leaseOf(operation, before);
    if (before !== undefined && before.lease !== lease) this.detachedFrom.add(before.lease);
    // The map keeps its keys in the order of their last writes, which identifies the oldest slot of a rate limit.
    this.state.delete(operation.key);
    this.state.set(operation.key, {
      value,
      create: before?.create ?? revision,
      mod: revision,
      version: (before?.version ?? 0) + 1,
      lease,
    });
    this.#event('put', operation.key);

    const previous =
      operation.returnPrevious && before !== undefined ? showModelValue(operation.key, before) : undefined;
    return { kind: 'put', revision, previous, ...(operation.update?.computation !== undefined && { value }) };
  }

  #event(type: 'put' | 'delete', key: string): void {
    const previous = this.#model.latest.get(key);
    this.events.push({ type, key, revision: this.#model.revision + 1, keyValue: this.state.get(key), previous });
  }
}

/**
 * Validates the arguments of exported functions. Each check throws a RangeError with the argument's name, its value and
 * what is allowed.
 */

import type { ConfigChange, ConfigState, Entry, MemberId, SingleChange, SnapshotMetadata } from './common/types.js';
import { CONFIG_CHANGES_MAX, checkInvariants } from './config/config-change.js';

export function checkPosition(name: string, position: SnapshotMetadata): void {
  checkRecord(name, position);
  checkInteger(`${name}.index`, position.index);
  checkInteger(`${name}.term`, position.term);
  checkConfig(`${name}.config`, position.config);
  checkInvariants(position.config);
}

export function checkConfig(name: string, config: ConfigState): void {
  checkVoters(name, config);
  checkMembers(`${name}.learners`, config.learners);
  checkMembers(`${name}.learnersNext`, config.learnersNext);
  if (typeof config.autoLeave !== 'boolean') {
    throwInvalidArgument(`${name}.autoLeave`, config.autoLeave, 'true or false');
  }
}

export function checkVoters(name: string, config: Pick<ConfigState, 'voters' | 'votersOutgoing'>): void {
  checkRecord(name, config);
  checkMembers(`${name}.voters`, config.voters);
  checkMembers(`${name}.votersOutgoing`, config.votersOutgoing);
}

function checkMembers(name: string, members: readonly MemberId[]): void {
  if (!Array.isArray(members)) throwInvalidArgument(name, members, 'a list of members');
  // Use for...of, because forEach() would leave the holes of a sparse array unchecked.
  for (const member of members as readonly MemberId[]) checkInteger(name, member, 1);
}

/** Checks that the entries are consecutive and directly follow the log position given by `index` and `term`. */
export function checkEntries(name: string, entries: readonly Entry[], index: number, term: number): void {
  if (!Array.isArray(entries)) throwInvalidArgument(name, entries, 'a list of entries');
  let previous = { index, term };
  for (const entry of entries as readonly Entry[]) {
    checkEntry(name, entry);
    if (entry.index !== previous.index + 1 || entry.term < previous.term) {
      throwInvalidArgument(
        name,
        `${entry.index}@${entry.term} after ${previous.index}@${previous.term}`,
        'entries without a gap',
      );
    }
    previous = entry;
  }
}

export function checkEntry(name: string, entry: Entry): void {
  checkRecord(name, entry);
  checkInteger(`${name}: index`, entry.index, 1);
  checkInteger(`${name}: term`, entry.term, 1);
  if (entry.type !== 'normal') checkOneOf(`${name}: type`, entry.type, ['normal', 'config']);
  checkBytes(`${name}: data`, entry.data);
}

const CHANGE_TYPES: readonly SingleChange['type'][] = ['add-voter', 'add-learner', 'remove', 'update'];
const TRANSITIONS: readonly ConfigChange['transition'][] = ['auto', 'joint-implicit', 'joint-explicit'];

export function checkConfigChange(change: ConfigChange): void {
  checkRecord('change', change);
  const { changes, transition, context } = change;
  if (!Array.isArray(changes) || changes.length > CONFIG_CHANGES_MAX) {
    throwInvalidArgument('changes', changes, `a list of at most ${CONFIG_CHANGES_MAX} changes`);
  }
  for (const single of changes) {
    checkRecord('changes', single);
    checkOneOf('changes: type', single.type, CHANGE_TYPES);
    checkInteger('changes: member', single.member);
  }
  checkOneOf('transition', transition, TRANSITIONS);
  checkBytes('context', context);
}

export function checkInteger(name: string, value: unknown, min: 0 | 1 = 0): void {
  if (!Number.isSafeInteger(value) || (value as number) < min) {
    throwInvalidArgument(name, value, `a safe integer of at least ${min}`);
  }
}

export function checkOneOf(name: string, value: string, allowed: readonly string[]): void {
  if (!allowed.includes(value)) throwInvalidArgument(name, value, allowed.join(' or '));
}

/** Checks that `value` is a Uint8Array. Also accepts one from another JavaScript realm, such as a `vm` context. */
export function checkBytes(name: string, value: Uint8Array): void {
  const isBytes = ArrayBuffer.isView(value) && value[Symbol.toStringTag] === 'Uint8Array';
  if (!isBytes) throwInvalidArgument(name, value, 'a Uint8Array');
  // A buffer that was transferred to another thread is detached and has length 0.
  if (value.length === 0 && isDetached(value.buffer)) {
    throwInvalidArgument(name, value, 'a Uint8Array whose buffer is not detached');
  }
}

function isDetached(memory: ArrayBufferLike): boolean {
  try {
    return new Uint8Array(memory).length < 0;
  } catch {
    return true;
  }
}

export function checkRecord(name: string, value: unknown): void {
  if (typeof value !== 'object' || value === null) throwInvalidArgument(name, value, 'an object');
}

export function throwInvalidArgument(name: string, value: unknown, allowed: string): never {
  throw new RangeError(`${name} is ${formatValue(value)}; expected ${allowed}`);
}

/**
 * Formats a value for an error message. Objects are not stringified, because their toString() may be missing or throw.
 */
export function formatValue(value: unknown): string {
  return typeof value === 'object' && value !== null ? 'an object' : String(value);
}

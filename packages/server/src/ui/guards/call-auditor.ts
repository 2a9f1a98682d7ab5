/** Writes one call's lines to the audit log: each change as the member executed it, and a refusal. */
import { StoreError } from '@quorate/api';
import type { Command, Operation, Response, TxnOperation } from '@quorate/state-machine';
import type { Release } from '../../auth/audit.js';
import { describeBriefly, describeInFull, fieldsOf } from '../../auth/audit-about.js';
import type { AuditTrail, LineDetails } from '../../auth/audit-trail.js';
import { fromStoredName } from '../../auth/callers.js';

export class CallAuditor {
  /** Whether a change of this call has been refused and recorded. */
  hasRefusal = false;
  readonly #auditTrail: AuditTrail;

  constructor(lines: AuditTrail) {
    this.#auditTrail = lines;
  }

  record(outcome: string, change?: object, isRefusal = false, result?: LineDetails): void {
    const about = (isRefusal ? describeBriefly : describeInFull)(fieldsOf(change));
    this.hasRefusal ||= isRefusal;
    this.#auditTrail.record(outcome, { about, ...result }, isRefusal);
  }

  /** Records a change of the membership. */
  async recordMembershipChange<Value>(change: object, work: Promise<Value>): Promise<Value> {
    try {
      const value = await work;
      this.record('ok', change);
      return value;
    } catch (error) {
      this.record((error as Error).message, change, error instanceof StoreError && error.outcome !== 'unknown');
      throw error;
    }
  }

  /** Reserves audit log capacity for a command. Undefined means that the command must not run. */
  reserve({ operation }: Command): Release | Promise<Release | undefined> | undefined {
    return this.#auditTrail.reserve(fieldsOf(describeOperation(operation)), 0);
  }

  recordResult({ operation }: Command, response: Response): void {
    const result = {
      ...('revision' in response && { revision: response.revision }),
      ...(response.kind === 'txn' && { succeeded: response.succeeded }),
    };
    if (response.kind === 'error') this.record(response.code, describeOperation(operation), true);
    else this.record('ok', describeOperation(operation, response), false, result);
  }

  recordFailure({ operation }: Command, message: string, mayHaveRun: boolean): void {
    this.record(message, describeOperation(operation), !mayHaveRun);
  }
}

const bytesOf = (key: string | undefined): Buffer => Buffer.from(key ?? '', 'latin1');

/**
 * Gives an operation the field names of etcd's requests, so that one search of the log finds the changes of every
 * client.
 */
function describeOperation(operation: Command['operation'], response?: Response): object {
  if (operation.kind === 'txn') return branchesOf(operation, response);
  const { key, rangeEnd, user, role, type, update, ...rest } = operation as Partial<
    Record<'key' | 'rangeEnd' | 'user' | 'role' | 'type', string> & { update: object }
  >;
  const names = { user: fromStoredName(user ?? ''), role: fromStoredName(role ?? '') };
  return { ...rest, ...update, ...names, key: bytesOf(key), rangeEnd: bytesOf(rangeEnd), permType: type };
}

/** Describes a transaction's branches for the audit log. Given a response, includes only the branch that ran. */
function branchesOf({ success, failure }: TxnOperation, response: Response | undefined): object {
  const ran = response?.kind === 'txn' ? response : undefined;
  const step = (operation: Operation, index: number): object => {
    if (operation.kind === 'range') return {};
    const field = { put: 'requestPut', delete: 'requestDeleteRange', txn: 'requestTxn' }[operation.kind];
    return { [field]: describeOperation(operation, ran?.responses[index]) };
  };
  return {
    success: ran?.succeeded === false ? [] : success.map(step),
    failure: ran?.succeeded === true ? [] : failure.map(step),
  };
}

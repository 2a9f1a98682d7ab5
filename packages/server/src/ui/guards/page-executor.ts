/**
 * The member's API for one call of the web page. Extends UserExecutor with all that etcd's services do themselves, so
 * that no call can forget it: checking that the member serves clients, authorizing watches and leases, and audit
 * logging. It also enforces read-only mode.
 */

import { type Result } from '@quorate/member';
import { type Caller, type ServedExecutor, type ServedStore, storeError, UserExecutor } from '@quorate/member/serving';
import { failure, type LongListener } from '@quorate/replica';
import type {
  AccessRequest,
  Command,
  Response,
  SYSTEM,
  Watcher,
  WatchOptions,
  WatchSink,
} from '@quorate/state-machine';
import type { Release } from '../../auth/audit.js';
import { CallError } from '../common/errors.js';
import type { CallAuditor } from './call-auditor.js';

export interface AccessRules {
  readonly mayWrite: boolean;
  /** Whether the member serves keys to clients. */
  isOpen(): boolean;
  readonly auditor: CallAuditor | undefined;
  /** Ends the call, because a watch has lost its permission. */
  fail(error: Error): void;
}

export const READ_ONLY_ERROR: CallError = new CallError(403, 'read-only', 'this call is read-only');
const AUDIT_FULL = failure('busy', 'rejected', 'change rejected: the audit log has no space to record it');

export class PageExecutor extends UserExecutor {
  readonly #rules: AccessRules;

  constructor(executor: ServedExecutor, caller: Caller | typeof SYSTEM | undefined, rules: AccessRules) {
    super(executor, caller);
    this.#rules = rules;
  }

  /** Throws unless the caller has the permission. */
  requirePermission(access: AccessRequest): void {
    const code = this.refusalOf(access);
    if (code !== undefined) throw storeError({ kind: 'error', code });
  }

  /**
   * Denies `monitor` while the member serves no clients, because its users and roles may be stale. That permission
   * reveals keys and user names from other members' watchers and slow requests.
   */
  override stillMay(access: AccessRequest): boolean {
    return (access.kind !== 'monitor' || this.#rules.isOpen()) && super.stillMay(access);
  }

  override execute(command: Command, done: (result: Result<Response>) => void, long?: LongListener): void {
    const { mayWrite, auditor } = this.#rules;
    if (!mayWrite) throw READ_ONLY_ERROR;
    this.#requireServing();
    if (auditor === undefined) {
      super.execute(command, done, long);
      return;
    }

    const run = (release: Release | undefined): void => {
      const finish = (result: Result<Response>): void => {
        release?.();
        if (result.ok) auditor.recordResult(command, result.value);
        else auditor.recordFailure(command, result.message, result.outcome === 'unknown');
      };
      const onResult = (result: Result<Response>): void => {
        finish(result);
        done(result);
      };
      const onLongResponse: LongListener = (response, resultsMax) => {
        finish({ ok: true, value: response.response });
        long?.(response, resultsMax);
      };

      try {
        if (release === undefined) onResult(AUDIT_FULL);
        else super.execute(command, onResult, long && onLongResponse);
      } catch (error) {
        release?.();
        throw error;
      }
    };

    const reservation = auditor.reserve(command);
    if (reservation instanceof Promise) reservation.then(run).catch((error: Error) => this.#rules.fail(error));
    else run(reservation);
  }

  override put(): never {
    throw new Error('web UI handlers must use execute() instead of put(), so that writes appear in the audit log');
  }

  override snapshot(): never {
    throw new Error('backups are not available through the web page');
  }

  override store(): ServedStore {
    this.#requireServing();
    const store = super.store();
    if (!this.rights().auth.isEnabled) return store;
    const leases: Pick<ServedStore, 'leases' | 'leaseKeys'> = {
      leases: () => store.leases().filter(({ lease }) => this.refusalOf({ kind: 'lease-keys', lease }) === undefined),
      leaseKeys: (lease) => {
        this.requirePermission({ kind: 'lease-keys', lease });
        return store.leaseKeys(lease);
      },
    };
    return Object.assign(Object.create(store) as ServedStore, leases);
  }

  override watch(options: WatchOptions, sink: WatchSink): Watcher {
    const access = { kind: 'watch', key: options.key, rangeEnd: options.rangeEnd } as const;
    this.#requireServing();
    this.requirePermission(access);

    return super.watch(options, {
      events: (events, revision) => {
        if (this.stillMay(access)) return sink.events(events, revision);
        this.#rules.fail(storeError({ kind: 'error', code: 'permission-denied' }));
        return false;
      },
      prepare: (events) => sink.prepare?.(events) ?? false,
      isFull: (isRetry) => sink.isFull?.(isRetry) ?? false,
      caughtUp: (revision) => sink.caughtUp?.(revision),
      compacted: (revision) => sink.compacted(revision),
    });
  }

  #requireServing(): void {
    if (!this.#rules.isOpen()) {
      throw new CallError(503, 'no-leader', 'this member is not serving keys yet: see /readyz for the reason');
    }
  }
}

/** Passes changed settings to the parts of a running server. */

import type { Limits, Member } from '@quorate/member';
import { servedExecutor } from '@quorate/member/serving';
import { machineMemory } from '@quorate/member/starting';
import type { AuditLog } from '../auth/audit.js';
import { type RequestLimits, ratesOf } from '../auth/request-limits.js';
import type { SwitchableAudit } from '../auth/switched-audit.js';
import type { Config } from '../config/settings.js';
import type { HttpServer } from '../http/server.js';
import type { Traffic } from '../traffic/traffic.js';
import type { Reconfigurable, SettingChanges } from './live-settings.js';

const QUOTA_ABOVE_MEMORY =
  'the quota exceeds the memory of this machine or container, so the member may be killed before it refuses writes: lower --quota (--quota-backend-bytes of quorate-etcd)';

export interface ReloadableComponents {
  readonly log: { warn(fields: object, message: string): void };
  readonly users: { readonly audit: SwitchableAudit; readonly requestLimits: RequestLimits };
  /** Throws if the file cannot be opened. */
  readonly openAudit: (config: Config) => AuditLog | undefined;
  readonly traffic: Traffic;
  readonly http: HttpServer;
  /** The object from which the key API reads its limits. */
  readonly limits: Limits;
  /** The quota of etcd's flag, which applies while QUORATE_QUOTA is not set. */
  readonly quotaBytes: number | undefined;
}

export function limitsOf({ keyBytesMax, valueBytesMax, keysMax }: Config): Limits {
  return { keyBytesMax, valueBytesMax, keysMax };
}

export class ServerSettings implements Reconfigurable {
  readonly #components: ReloadableComponents;
  #config: Config;
  #member: Member | undefined;

  constructor(config: Config, parts: ReloadableComponents) {
    this.#config = config;
    this.#components = parts;
    this.#warnOfQuota(config);
  }

  /** Gives the member its limits, which may have changed while it was starting. */
  attach(member: Member): void {
    this.#member = member;
    this.#applyMemberLimits();
  }

  reconfigure(config: Config, changes: SettingChanges): void {
    const { users, traffic, http, limits, openAudit } = this.#components;
    const entry = { user: undefined, address: '', call: 'Settings', about: changes, outcome: 'ok' };

    // The audit log comes first, because only its file can fail. The old and the new file both get the line.
    if (config.auditLog !== this.#config.auditLog) {
      const next = openAudit(config);
      users.audit.record(entry);
      users.audit.switchTo(next);
    }
    users.audit.record(entry);

    users.requestLimits.configure(ratesOf(config));
    traffic.configure(config);
    http.bodyBytesMax = config.bodyBytesMax;
    http.requestsMax = config.requestsMax;
    Object.assign(limits, limitsOf(config));

    if (config.quotaBytes !== this.#config.quotaBytes) this.#warnOfQuota(config);
    this.#config = config;
    this.#applyMemberLimits();
  }

  #warnOfQuota({ quotaBytes = this.#components.quotaBytes ?? 0 }: Config): void {
    const { totalBytes: memoryBytes } = machineMemory();
    if (quotaBytes > memoryBytes) this.#components.log.warn({ quotaBytes, memoryBytes }, QUOTA_ABOVE_MEMORY);
  }

  #applyMemberLimits(): void {
    if (this.#member === undefined) return;
    const { quotaBytes = this.#components.quotaBytes, userLeasesMax } = this.#config;
    servedExecutor(this.#member.executor).configure?.({ quotaBytes, userLeasesMax });
  }
}

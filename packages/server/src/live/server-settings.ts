/** Passes changed settings to the parts of a running server. */
import { directDoor, type Limits, type Member, type ServedDoor } from '@quorate/replica';
import type { AuditLog } from '../auth/audit.js';
import { type RequestLimits, ratesOf } from '../auth/request-limits.js';
import type { SwitchedAudit } from '../auth/switched-audit.js';
import type { Config } from '../config/settings.js';
import type { HttpServer } from '../listen/server.js';
import type { Traffic } from '../traffic/traffic.js';
import type { Reconfigurable, SettingChanges } from './live-settings.js';

export interface LiveParts {
  readonly users: { readonly audit: SwitchedAudit; readonly requestLimits: RequestLimits };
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
  readonly #parts: LiveParts;
  #config: Config;
  #member: Member | undefined;

  constructor(config: Config, parts: LiveParts) {
    this.#config = config;
    this.#parts = parts;
  }

  /** Gives the member its limits, which may have changed while it was starting. */
  attach(member: Member): void {
    this.#member = member;
    this.#limitMember();
  }

  reconfigure(config: Config, changes: SettingChanges): void {
    const { users, traffic, http, limits, openAudit } = this.#parts;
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
    this.#config = config;
    this.#limitMember();
  }

  #limitMember(): void {
    if (this.#member === undefined) return;
    const { quotaBytes = this.#parts.quotaBytes, userLeasesMax } = this.#config;
    (directDoor(this.#member.door) as ServedDoor).configure?.({ quotaBytes, userLeasesMax });
  }
}

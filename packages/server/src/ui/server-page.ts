/** Connects the web page to a server's settings, users and member. */

import { isLoopback } from '@quorate/common/loopback';
import type { Member } from '@quorate/member';
import type { Config } from '../config/settings.js';
import { OwnHosts } from '../http/own-hosts.js';
import type { RequestHandler } from '../http/types.js';
import { auditForbiddenOrigins } from '../http-api/audited.js';
import { PageHandler } from './http/handler.js';
import { MemberCalls, type MemberCallsOptions } from './member-calls.js';
import { sampleCalls } from './sample-call.js';

export interface ServerPageDependencies {
  readonly config: Config;
  readonly users: Pick<MemberCallsOptions, 'callers' | 'audit' | 'requestLimits'>;
  readonly member: () => Member | undefined;
  /** The host:port of each listener for clients. */
  readonly addresses: readonly string[];
  readonly api: Pick<RequestHandler, 'advertisedAddresses'>;
  readonly offersSample?: boolean | undefined;
  readonly onFault: (error: unknown) => void;
}

const READ_ONLY_BY_SETTING = 'this page is read-only because QUORATE_UI=read-only is set';
const READ_ONLY_BY_DEFAULT =
  'this page is read-only, because other machines can reach it without a login: enable authentication, or set QUORATE_UI=on';

export function serverPage(parts: ServerPageDependencies): PageHandler {
  const { config, users, member, addresses, api, offersSample, onFault } = parts;
  const { ui, uiName, uiColor } = config;
  const isLocal = addresses.every(isLoopback);
  const readOnlyReason = (): string | undefined => {
    if (ui === 'read-only') return READ_ONLY_BY_SETTING;
    return ui === 'on' || isLocal || users.callers.isAuthEnabled ? undefined : READ_ONLY_BY_DEFAULT;
  };

  const calls = new MemberCalls({
    ...users,
    member,
    calls: offersSample === true ? sampleCalls(member) : undefined,
    access: () => ({ readOnlyReason: readOnlyReason() }),
    environment: uiName === undefined ? undefined : { name: uiName, color: uiColor },
  });

  return new PageHandler({
    responder: calls.respond,
    frameAncestors: config.uiFrameAncestors,
    hosts: new OwnHosts(config.hosts, () => api.advertisedAddresses()),
    hostsSetting: 'QUORATE_HTTP_HOSTS',
    timeoutMs: config.httpTimeoutMs,
    onForeign: users.audit && auditForbiddenOrigins(users.audit),
    onFault,
  });
}

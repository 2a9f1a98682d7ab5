/**
 * Builds and connects the parts of a server that serve clients: HTTP API, etcd's services, web page, budget and
 * metrics.
 */
import type { Member } from '@quorate/member';
import { budgetUserLookup } from '../../auth/budget-users.js';
import { Budget } from '../../budget/budget.js';
import { VERSION_BODY } from '../../common/version.js';
import { type Config, runsAlone } from '../../config/settings.js';
import { ETCD_DEFAULTS, type EtcdSettings } from '../../etcd/common/settings.js';
import { EtcdEndpoint } from '../../etcd/transport/endpoint.js';
import { HttpServer, type HttpServerOptions } from '../../http/server.js';
import { Admission } from '../../http-api/admission.js';
import { HttpApi, type HttpApiOptions } from '../../http-api/api.js';
import { auditForbiddenOrigins } from '../../http-api/audited.js';
import { httpTraffic } from '../../http-api/http-traffic.js';
import { Metrics } from '../../metrics/metrics.js';
import { QueueSampler } from '../../metrics/queue-sampler.js';
import { limitsOf, ServerSettings } from '../../reload/server-settings.js';
import { Traffic } from '../../traffic/traffic.js';
import { PageRoute } from '../../ui/server-route.js';
import type { EtcdOptions } from '../etcd-options.js';
import type { PortSecurity } from '../open-tls.js';
import { openAudit, type ServerUsers } from '../open-users.js';
import type { ServerModules } from './open-member.js';
import type { ServerServices } from './running-server.js';

/**
 * Holds the member once it is open. Components that are created before the member use this object to reach it later.
 */
export interface MemberRef {
  member?: Member;
}

export interface ServerPrerequisites {
  readonly tls: PortSecurity;
  readonly users: ServerUsers;
  readonly memberRef: MemberRef;
}

interface AssembledServer extends Pick<ServerServices, 'api' | 'http' | 'etcd' | 'page'> {
  readonly metrics: Metrics;
  readonly reloadable: ServerSettings;
  /** The listen addresses for clients. */
  readonly addresses: readonly string[];
  readonly onFault: (error: unknown) => void;
}

/** Builds the parts that serve clients, which exist before the member. */
export function assemble(
  { tls, users, memberRef }: ServerPrerequisites,
  config: Config,
  { log, offersSample, live }: ServerModules,
  etcdOptions: EtcdOptions | undefined,
): AssembledServer {
  const member = (): typeof memberRef.member => memberRef.member;
  const metrics = new Metrics(member);
  const onFault = (error: unknown): void => log.error({ err: error }, 'internal error while answering a request');
  metrics.addQueues(new QueueSampler(() => memberRef.member?.executor, onFault));
  metrics.addCertificates(tls);

  const admission = new Admission({
    token: config.joinToken,
    haveCertificates: tls.members?.requiresCertificate === true,
  });
  metrics.addUsers(users);

  const traffic = new Traffic(users.callers, log, config);
  const limits = limitsOf(config);
  const api = new HttpApi(undefined, {
    ...serverInfoOf(config),
    limits,
    metrics,
    admission,
    ...users,
    traffic,
    onFault,
  });
  metrics.addDiagnosis({ slow: traffic.slow, diskHang: () => api.health.diskHang(), settings: live });
  metrics.addHealth(api.health);
  users.callers.isYielding = () => api.health.misplaced !== undefined;

  const settings = etcdSettingsOf(config, etcdOptions?.settings);
  const observe: HttpServerOptions['observe'] = (method, path, status, seconds) =>
    metrics.requests.observe(method, path, status, seconds);
  const budget = budgetOf(config, users, log);
  metrics.addBudget(budget);

  const etcd = new EtcdEndpoint({
    settings,
    budget,
    receiveTimeoutMs: config.httpTimeoutMs,
    ...users,
    traffic,
    observe,
    onFault,
  });
  metrics.addCalls(etcd);

  const addresses = [config.serverAddress, ...(etcdOptions?.clientAddresses ?? [])];
  const page = new PageRoute({ config, users, member, addresses, api, offersSample, onFault });
  const http = new HttpServer(api, {
    ...httpSettings(config),
    budget,
    isMember: (request) => admission.isProven(request),
    tls: tls.http,
    http2: (socket, head, onHttp) => etcd.accept(socket, head, onHttp),
    isHttp2Ready: () => etcd.isAccepting,
    gateway: (incoming, outgoing) => etcd.gateway.handle(incoming, outgoing),
    page: (incoming, outgoing) => page.take(incoming, outgoing),
    observe,
    onExchange: httpTraffic(traffic),
    onForeign: auditForbiddenOrigins(users.audit),
    onFault,
  });

  const parts = { log, users, traffic, http, limits, quotaBytes: etcdOptions?.member.quotaBytes };
  const reloadable = new ServerSettings(config, { ...parts, openAudit: (changed) => openAudit(changed, log) });
  return { api, http, etcd, page, metrics, reloadable, addresses, onFault };
}

function budgetOf(
  { requestsMax, connectionsMax, httpTimeoutMs }: Config,
  { callers }: ServerUsers,
  log: ServerModules['log'],
): Budget {
  const onFull = (reason: string): void =>
    log.warn({ reason }, 'the budget for callers is full: raise the limit, or find the caller with `quorate top`');
  return new Budget({
    requestsMax,
    connectionsMax,
    receiveTimeoutMs: httpTimeoutMs,
    userOf: budgetUserLookup(callers),
    onFull,
  });
}

function httpSettings(config: Config): HttpServerOptions {
  const { bodyBytesMax, httpTimeoutMs, raftTimeoutMs, requestsMax, connectionsMax, origins, hosts } = config;
  return { bodyBytesMax, httpTimeoutMs, writeTimeoutMs: raftTimeoutMs, requestsMax, connectionsMax, origins, hosts };
}

function serverInfoOf(config: Config): Pick<HttpApiOptions, 'version' | 'runsAlone'> {
  return { version: VERSION_BODY, runsAlone: runsAlone(config) };
}

/** `fromFlags` are the settings of `quorate-etcd`, which keeps etcd's limits. */
function etcdSettingsOf(config: Config, fromFlags: Partial<EtcdSettings> | undefined): EtcdSettings {
  const { txnOperationsMax, electionTimeoutMs: electionMs } = config;
  return { ...ETCD_DEFAULTS, ...(fromFlags ?? { txnOperationsMax }), electionMs, runsAlone: runsAlone(config) };
}

/**
 * Starts and stops a server: HTTP API, member, metrics. HTTP listens first, so that probes get responses (`/livez` succeeds, `/readyz`
 * fails) while the member reads its log or looks for its cluster.
 *
 * Shutdown takes at most SERVER_SHUTDOWN_TIMEOUT. First the server fails `/readyz` and stops accepting connections. Requests in flight then
 * get up to half of the timeout to finish. Finally the member transfers leadership and stops, answering any remaining requests.
 */
import type {
  JoinRequest,
  JoinResult,
  Member,
  NewCluster,
  OpenOptions,
  PeerOptions,
  ServedDoor,
} from '@quorate/replica';
import { backupReader } from '@quorate/replica/backups';
import type { Cofounder } from '@quorate/replica/starting';
import { provenUsers } from '../auth/budget-users.js';
import { Budget } from '../budget/budget.js';
import { errorFields } from '../common/error-fields.js';
import { VERSION_BODY } from '../common/version.js';
import { type Address, formatAddress } from '../config/address.js';
import { type Config, memberOptions, withDefaults } from '../config/settings.js';
import { ETCD_DEFAULTS } from '../etcd/common/settings.js';
import { EtcdEndpoint } from '../etcd/transport/endpoint.js';
import { Admission } from '../http-api/admission.js';
import { HttpApi } from '../http-api/api.js';
import { auditedForeign } from '../http-api/audited.js';
import { httpTraffic } from '../http-api/http-traffic.js';
import type { MemberAccess } from '../http-api/member-status.js';
import { HttpServer, type HttpServerOptions } from '../listen/server.js';
import type { LiveSettings } from '../live/live-settings.js';
import { limitsOf, ServerSettings } from '../live/server-settings.js';
import { Metrics } from '../metrics/metrics.js';
import { Traffic } from '../traffic/traffic.js';
import { PageRoute } from '../ui/server-route.js';
import { foundersOf, writeBootstrapList } from './bootstrap-list.js';
import type { EtcdOptions } from './etcd-options.js';
import { joinCluster } from './join.js';
import { listenForClients } from './listening.js';
import type { Log } from './log.js';
import { locateMembers } from './moved-members.js';
import { openTls, type PortSecurity } from './open-tls.js';
import { openAudit, openUsers, type ServerUsers } from './open-users.js';
import { warnIfPeerPortIsOpen } from './peer-port-warning.js';
import { ForeignCallers, SecondClusterWatch } from './second-cluster-watch.js';
import { secureStart } from './secure-start.js';

type GivenOption =
  | 'name'
  | 'clientAddress'
  | 'heartbeatMs'
  | 'electionMs'
  | 'snapshotLogBytesMin'
  | 'segmentBytes'
  | 'awaitDisk'
  | 'requestTimeoutMs'
  | 'onFault'
  | 'signal';

/** The member's options, plus whether it may create a new cluster. */
export interface OpenMemberOptions
  extends Omit<OpenOptions, 'join' | GivenOption>,
    Required<Pick<OpenOptions, GivenOption>> {
  readonly peer: PeerOptions & { readonly advertise: string };
  /** Whether a member with an empty data directory may create a cluster. If `join` is set, that callback decides instead. */
  readonly found: boolean;
  /** Called to join a cluster if the data directory is empty. Undefined if no join addresses are configured. */
  readonly join: ((request: JoinRequest) => Promise<JoinResult | NewCluster>) | undefined;
  readonly log: Log;
  /**
   * @deprecated A duplicate of the quota and of the options derived from etcd's flags. Kept only for callers that still merge this field
   * into their own options.
   */
  readonly place?: Partial<OpenOptions>;
}

export type OpenMember = (options: OpenMemberOptions) => Promise<Member>;
/** Opens a member without Raft and without a directory, for SERVICE_DEBUG. */
export type OpenStandalone = (
  options: { readonly name: string; readonly clientAddress: string } & Pick<OpenMemberOptions, 'onFault'>,
) => Promise<Member>;

export interface ServerModules {
  /** Opens the member. It gets more options than `open()` takes. */
  readonly openMember: OpenMember;
  /** Opens the member of SERVICE_DEBUG. */
  readonly openStandalone: OpenStandalone;
  /** The server's log, from createLog(). */
  readonly log: Log;
  /** Aborts startup: startServer() then rejects with the signal's reason. */
  readonly signal?: AbortSignal;
  /** Whether the web page offers sample data, as it does for `quorate dev`. @internal */
  readonly offersSample?: boolean;
  /** The source of changed settings. @internal */
  readonly live?: LiveSettings;
}

export interface RunningServer {
  /** The host:port that the HTTP server is actually bound to. */
  readonly address: string;
  readonly member: Member;
  /**
   * Resolves once the server has stopped, and never rejects. The value is the error that stopped the member, or undefined after close().
   */
  readonly stopped: Promise<Error | undefined>;
  /** Stops the server. It is safe to call this more than once. */
  close(): Promise<void>;
}

/** Each server's TLS settings and join token. They are stored here so that the public RunningServer does not expose the token. */
const accesses = new WeakMap<RunningServer, MemberAccess>();

/** Returns the TLS settings and join token that the server uses for requests to other members. */
export function accessOf(server: RunningServer): MemberAccess {
  return accesses.get(server) ?? {};
}

/** Holds the member once it is open. Components that are created before the member use this object to reach it later. */
interface Opened {
  member?: Member;
}

/** Resolves when the member is open. The member is not necessarily ready yet: see Member.ready(). */
export async function startServer(
  config: Config,
  modules: ServerModules,
  etcdOptions?: EtcdOptions,
): Promise<RunningServer> {
  const { log } = modules;
  const whole = withDefaults(config);
  const opened: Opened = {};
  const users = await openUsers(whole, log, () => opened.member, etcdOptions?.bcryptCost);
  const tls = await openTls(whole, log, etcdOptions, users.audit);
  try {
    return await startWith({ tls, users, opened }, whole, modules, etcdOptions);
  } catch (error) {
    tls.close();
    throw error;
  }
}

interface Prepared {
  readonly tls: PortSecurity;
  readonly users: ServerUsers;
  readonly opened: Opened;
}

interface Assembled extends Pick<Interfaces, 'api' | 'http' | 'etcd' | 'page'> {
  readonly metrics: Metrics;
  readonly changing: ServerSettings;
  /** The listen addresses for clients. */
  readonly addresses: readonly string[];
  readonly onFault: (error: unknown) => void;
}

/** Builds the parts that serve clients, which exist before the member. */
function assemble(
  { tls, users, opened }: Prepared,
  config: Config,
  { log, offersSample, live }: ServerModules,
  etcdOptions: EtcdOptions | undefined,
): Assembled {
  const metrics = new Metrics(() => opened.member);
  const onFault = (error: unknown): void => log.error({ err: error }, 'internal error while answering a request');
  metrics.addCertificates(tls);
  const admission = new Admission({
    token: config.joinToken,
    haveCertificates: tls.members?.requiresCertificate === true,
  });
  metrics.addUsers(users);
  const traffic = new Traffic(users.callers, log, config);
  const limits = limitsOf(config);
  const api = new HttpApi(undefined, { limits, version: VERSION_BODY, metrics, admission, ...users, traffic, onFault });
  metrics.addDiagnosis({ slow: traffic.slow, diskHang: () => api.health.diskHang(), settings: live });
  metrics.addHealth(api.health);
  users.callers.isYielding = () => api.health.misplaced !== undefined;
  const settings = { ...ETCD_DEFAULTS, ...etcdOptions?.settings, electionMs: config.electionTimeoutMs };
  const observe: HttpServerOptions['observe'] = (method, path, status, seconds) =>
    metrics.requests.observe(method, path, status, seconds);
  const budget = budgetOf(config, users);
  metrics.addBudget(budget);
  const etcd = new EtcdEndpoint({
    settings,
    budget,
    receiveTimeoutMs: config.requestTimeoutMs,
    ...users,
    traffic,
    observe,
    onFault,
  });
  metrics.addCalls(etcd);
  const addresses = [config.serverAddress, ...(etcdOptions?.clientAddresses ?? [])];
  const page = new PageRoute({ config, users, member: () => opened.member, addresses, api, offersSample, onFault });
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
    onForeign: auditedForeign(users.audit),
    onFault,
  });
  const changing = new ServerSettings(config, {
    users,
    traffic,
    http,
    limits,
    quotaBytes: etcdOptions?.member.quotaBytes,
    openAudit: (changed) => openAudit(changed, log),
  });
  return { api, http, etcd, page, metrics, changing, addresses, onFault };
}

async function startWith(
  prepared: Prepared,
  config: Config,
  modules: ServerModules,
  etcdOptions: EtcdOptions | undefined,
): Promise<RunningServer> {
  const { tls, users, opened } = prepared;
  const { log, live } = modules;
  const { api, http, etcd, page, metrics, changing, addresses, onFault } = assemble(
    prepared,
    config,
    modules,
    etcdOptions,
  );
  live?.attach(changing, config);
  const callers = new ForeignCallers();
  let taken: Address;
  try {
    taken = await listenForClients(http, tls, config, etcdOptions);
    log.info({ address: formatAddress(taken) }, 'listening');
    opened.member = await openMember(config, { ...modules, onFault, trace: callers }, taken, api, etcdOptions, tls);
  } catch (error) {
    await closeHttp(http, 0);
    throw error;
  }
  const { member } = opened;
  api.attach(member, recordedFounders(config, member));
  etcd.attach(member);
  if (live !== undefined) changing.attach(member);
  becomeReady(member, config, { api, tls, users, log }, addresses);
  const access = { security: tls.calls, token: config.joinToken };
  const second = watchForSecondCluster(member, config, { api, tls, callers, access, log });
  metrics.addCluster(second);
  void member.stopped.then(() => tls.close());
  const server = new Server(config, log, { api, http, etcd, page, second, users }, member, formatAddress(taken));
  accesses.set(server, access);
  return server;
}

function budgetOf({ requestsMax, connectionsMax, requestTimeoutMs }: Config, { callers }: ServerUsers): Budget {
  return new Budget({ requestsMax, connectionsMax, receiveTimeoutMs: requestTimeoutMs, userOf: provenUsers(callers) });
}

function httpSettings(config: Config): HttpServerOptions {
  const { bodyBytesMax, requestTimeoutMs, raftTimeoutMs, requestsMax, connectionsMax, origins, hosts } = config;
  return { bodyBytesMax, requestTimeoutMs, writeTimeoutMs: raftTimeoutMs, requestsMax, connectionsMax, origins, hosts };
}

/** The parts of a server that exist before its member. */
interface Parts {
  readonly api: HttpApi;
  readonly tls: PortSecurity;
  readonly log: Log;
}

/** Enables authentication if the settings ask for it, warns of open ports, and logs when the member is ready. */
function becomeReady(
  member: Member,
  config: Config,
  { api, tls, users, log }: Parts & { readonly users: ServerUsers },
  addresses: readonly string[],
): void {
  const gate = users.callers.gateOf(member.door as ServedDoor);
  api.health.awaitsAuth = () => gate.awaitsAuth;
  const requireCertificates = tls.isRequired && tls.clients?.requiresCertificate === true;
  const secured = secureStart(member, config, { gate, addresses, requireCertificates }, log);
  void secured.then(() => warnIfPeerPortIsOpen(member, config, tls, log));
  announceReady(member, secured, log);
}

function watchForSecondCluster(
  member: Member,
  { joinToken, raftJoinAddresses: addresses, raftStoreDir, debug }: Config,
  { api, tls, callers, access, log }: Parts & { readonly callers: ForeignCallers; readonly access: MemberAccess },
): SecondClusterWatch {
  const hasCredentials = joinToken !== undefined || tls.members?.requiresCertificate === true;
  const isShutOut = (): boolean => !hasCredentials && member.door.rights().auth.isEnabled;
  const dir = debug ? undefined : raftStoreDir;
  const { health } = api;
  const second = new SecondClusterWatch({ member, dir, addresses, callers, access, isShutOut, health, log });
  second.watch();
  return second;
}

/** The bootstrap members that the data directory records. Undefined without QUORATE_EXPECT. */
function recordedFounders(
  { expect, raftStoreDir = '' }: Config,
  member: Member,
): ReturnType<typeof foundersOf> | undefined {
  return expect === undefined ? undefined : foundersOf(raftStoreDir, member.cluster.status().id);
}

async function openMember(
  config: Config,
  modules: ServerModules & Required<Pick<OpenMemberOptions, 'onFault' | 'trace'>>,
  taken: Address,
  api: HttpApi,
  etcdOptions: EtcdOptions | undefined,
  tls: PortSecurity,
): Promise<Member> {
  const { log, onFault } = modules;
  const signal = modules.signal ?? new AbortController().signal;
  signal.throwIfAborted();
  const clientAddress = config.advertiseAddress === '' ? formatAddress(taken) : config.advertiseAddress;
  if (config.debug) {
    log.warn('SERVICE_DEBUG: running without Raft; all data is lost when this process ends');
    return modules.openStandalone({ name: config.raftNodeId ?? 'debug', clientAddress, onFault });
  }
  const { raftStoreDir, raftNodeId, raftAddress, raftAdvertiseAddress, raftJoinAddresses: addresses } = config;
  if (raftStoreDir === undefined || raftNodeId === undefined || raftAddress === undefined) {
    throw new Error('a configuration without Raft needs SERVICE_DEBUG');
  }
  const { expect, raftLeader, raftTimeoutMs: timeoutMs, joinToken: token } = config;
  const { calls: security } = tls;
  const found = raftLeader === true || expect === 1;
  const founding = (founders: readonly Cofounder[]): void => writeBootstrapList(raftStoreDir, founders);
  const join = (request: JoinRequest): Promise<JoinResult | NewCluster> => {
    // A former member does not report itself as empty, or the others would count it towards a new cluster.
    if (request.formerId === undefined) api.enterNoCluster(request);
    const readBackup = backupReader({ ...memberOptions(config), signal, trace: modules.trace }, modules.trace);
    const plan = { found, expect, founding, readBackup };
    return joinCluster(request, { ...plan, addresses, timeoutMs, log, signal, security, token });
  };
  const options = { ...memberOptions(config), ...etcdOptions?.member } as Required<Pick<OpenOptions, GivenOption>>;
  return modules.openMember({
    ...options,
    dir: raftStoreDir,
    name: raftNodeId,
    peer: {
      listen: raftAddress,
      advertise: raftAdvertiseAddress ?? raftAddress,
      ...(token !== undefined && { token, tokenProof: config.joinTokenProof }),
      ...(etcdOptions && { alsoListen: etcdOptions.peerAddresses, followsSchemes: true }),
    },
    clientAddress,
    found,
    stopsForRepair: true,
    join: addresses.length > 0 ? join : undefined,
    locate: (clusterId) => locateMembers(addresses, clusterId, { security, token }),
    ...(tls.members && { tls: tls.members.options }),
    // Advertise https URLs only if TLS is mandatory. Where TLS is optional, some clients may not support it, and https URLs in the member
    // list would be useless to them.
    ...(tls.isRequired && { clientUrls: etcdOptions?.member.clientUrls ?? [`https://${clientAddress}`] }),
    log,
    trace: modules.trace,
    onFault,
    signal,
    place: { ...(config.quotaBytes !== undefined && { quotaBytes: config.quotaBytes }), ...etcdOptions?.member },
  });
}

function announceReady(member: Member, secured: Promise<void>, log: Log): void {
  const startedAtMs = performance.now();
  Promise.all([member.ready(), secured]).then(
    () => {
      const { id, role, leaderId } = member.cluster.status();
      log.info({ id, role, leaderId, afterMs: Math.round(performance.now() - startedAtMs) }, 'ready');
    },
    (error: unknown) => log.debug({ err: error }, 'stopped before it was ready'),
  );
}

/** Grace period at shutdown, during which responses carry `connection: close`. Idle connections are closed afterwards. */
const LINGER_MS = 100;

interface Interfaces {
  readonly api: HttpApi;
  readonly http: HttpServer;
  readonly etcd: EtcdEndpoint;
  readonly page: PageRoute;
  readonly second: SecondClusterWatch;
  readonly users: ServerUsers;
}

class Server implements RunningServer {
  readonly address: string;
  readonly member: Member;
  readonly stopped: Promise<Error | undefined>;
  readonly #config: Config;
  readonly #log: Log;
  readonly #interfaces: Interfaces;
  #closing: Promise<void> | undefined;

  constructor(config: Config, log: Log, interfaces: Interfaces, member: Member, address: string) {
    this.#config = config;
    this.#log = log;
    this.#interfaces = interfaces;
    this.member = member;
    this.address = address;
    this.stopped = this.#finish();
  }

  close(): Promise<void> {
    this.#closing ??= this.#stop();
    return this.#closing;
  }

  /** Stops the server when the member stops, for whatever reason. */
  async #finish(): Promise<Error | undefined> {
    const error = await this.member.stopped;
    if (error !== undefined) this.#log.error(errorFields(error), 'the member stopped itself');
    await this.close();
    return error;
  }

  async #stop(): Promise<void> {
    const startedAtMs = performance.now();
    const timeoutMs = this.#config.shutdownTimeoutMs;
    const leftMs = (): number => Math.max(0, timeoutMs - (performance.now() - startedAtMs));
    const { api, http, etcd, page, second, users } = this.#interfaces;
    second.close();
    page.close();
    api.beginStop();
    // Close gRPC first: its connections share the HTTP listeners, which cannot finish closing while connections are open.
    const etcdClosed = etcd.close(timeoutMs / 2);
    const drained = Promise.all([http.drain(Math.min(LINGER_MS, timeoutMs / 4)), etcdClosed]).then(() => {});
    await within(drained, timeoutMs / 2);
    await this.member.close({ timeoutMs: leftMs() });
    const clean = await within(drained, leftMs());
    if (!clean) {
      this.#log.warn({ timeoutMs }, 'SERVER_SHUTDOWN_TIMEOUT is over: closing the remaining connections');
      http.destroyConnections();
      await drained;
    }
    await users.audit.close();
    this.#log.info({ tookMs: Math.round(performance.now() - startedAtMs) }, 'stopped');
  }
}

async function closeHttp(http: HttpServer, graceMs: number): Promise<void> {
  const drained = http.drain();
  if (await within(drained, graceMs)) return;
  http.destroyConnections();
  await drained;
}

/** Whether the promise resolved in time. */
async function within(promise: Promise<void>, timeoutMs: number): Promise<boolean> {
  let timer: NodeJS.Timeout | undefined;
  const late = new Promise<boolean>((resolve) => {
    timer = setTimeout(() => resolve(false), timeoutMs);
  });
  const isInTime = await Promise.race([promise.then(() => true), late]);
  clearTimeout(timer);
  return isInTime;
}

/**
 * Starts a server: HTTP API, member, metrics. HTTP listens first, so that probes get responses (`/livez` succeeds, `/readyz`
 * fails) while the member reads its log or looks for its cluster.
 */
import type { Member, ServedDoor } from '@quorate/replica';
import { type Address, formatAddress } from '../config/address.js';
import { type Config, withDefaults } from '../config/settings.js';
import type { HttpApi } from '../http-api/api.js';
import type { MemberAccess } from '../http-api/member-status.js';
import { foundersOf } from './bootstrap-list.js';
import type { EtcdOptions } from './etcd-options.js';
import { listenForClients, warnOfLoopbackNames } from './listening.js';
import type { Log } from './log.js';
import { openTls, type PortSecurity } from './open-tls.js';
import { openUsers, type ServerUsers } from './open-users.js';
import { warnIfPeerPortIsOpen } from './peer-port-warning.js';
import { ForeignCallers, SecondClusterWatch } from './second-cluster-watch.js';
import { secureStart } from './secure-start.js';
import { assemble, type Opened, type Prepared } from './server/assemble.js';
import { mayBootstrapAlone, openMember, type ServerModules } from './server/open-member.js';
import { closeHttp, type RunningServer, Server } from './server/running-server.js';

export type { OpenMember, OpenMemberOptions, OpenStandalone, ServerModules } from './server/open-member.js';
export type { RunningServer } from './server/running-server.js';

/** Each server's TLS settings and join token. They are stored here so that the public RunningServer does not expose the token. */
const accesses = new WeakMap<RunningServer, MemberAccess>();

/** Returns the TLS settings and join token that the server uses for requests to other members. */
export function accessOf(server: RunningServer): MemberAccess {
  return accesses.get(server) ?? {};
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

async function startWith(
  prepared: Prepared,
  config: Config,
  modules: ServerModules,
  etcdOptions: EtcdOptions | undefined,
): Promise<RunningServer> {
  const startedAtMs = performance.now();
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
    log.info({ address: formatAddress(taken), bound: http.bound }, 'listening');
    if (etcdOptions === undefined) void warnOfLoopbackNames(config, log);
    opened.member = await openMember(config, { ...modules, onFault, trace: callers }, taken, api, etcdOptions, tls);
  } catch (error) {
    await closeHttp(http, 0);
    throw error;
  }
  const { member } = opened;
  api.attach(member, bootstrapMembers(config, member));
  api.health.lacksJoinAddress =
    etcdOptions === undefined && mayBootstrapAlone(config) && config.raftJoinAddresses.length === 0;
  etcd.attach(member);
  if (live !== undefined) changing.attach(member);
  announceReady(member, secure(member, config, { api, tls, users, log }, addresses), log, startedAtMs);
  const access = { security: tls.calls, token: config.joinToken };
  const second = watchForSecondCluster(member, config, { api, tls, callers, access, log });
  metrics.addCluster(second);
  void member.stopped.then(() => tls.close());
  const server = new Server(config, log, { api, http, etcd, page, second, users }, member, formatAddress(taken));
  accesses.set(server, access);
  return server;
}

/** The parts of a server that exist before its member. */
interface Parts {
  readonly api: HttpApi;
  readonly tls: PortSecurity;
  readonly log: Log;
}

/** Enables authentication if the settings ask for it, and warns of open ports. */
function secure(
  member: Member,
  config: Config,
  { api, tls, users, log }: Parts & { readonly users: ServerUsers },
  addresses: readonly string[],
): Promise<void> {
  const gate = users.callers.gateOf(member.door as ServedDoor);
  api.health.awaitsAuth = () => gate.awaitsAuth;
  const requireCertificates = tls.isRequired && tls.clients?.requiresCertificate === true;
  const secured = secureStart(member, config, { gate, addresses, requireCertificates }, log);
  void secured.then(() => warnIfPeerPortIsOpen(member, config, tls, log));
  return secured;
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

/** The bootstrap members that the data directory records. Undefined without --bootstrap-expect. */
function bootstrapMembers(
  { expect, raftStoreDir = '' }: Config,
  member: Member,
): ReturnType<typeof foundersOf> | undefined {
  return expect === undefined ? undefined : foundersOf(raftStoreDir, member.cluster.status().id);
}

const REMINDER_MS = 2_000;
const AWAITS_DATA =
  "waiting for the leader's snapshot, which it sends after a check that its data equals the other members'. Both take longer " +
  'with more data; `quorate status` shows a check that has failed';

function announceReady(member: Member, secured: Promise<void>, log: Log, startedAtMs: number): void {
  const reminder = setInterval(() => {
    const { leaderId, appliedIndex } = member.cluster.status();
    if (leaderId === 0 || appliedIndex > 0) return;
    log.info({ leaderId }, AWAITS_DATA);
    clearInterval(reminder);
  }, REMINDER_MS).unref();
  const ready = member.ready().finally(() => clearInterval(reminder));
  Promise.all([ready, secured]).then(
    () => {
      const { id, role, leaderId } = member.cluster.status();
      log.info({ id, role, leaderId, afterMs: Math.round(performance.now() - startedAtMs) }, 'ready');
    },
    (error: unknown) => log.debug({ err: error }, 'stopped before it was ready'),
  );
}

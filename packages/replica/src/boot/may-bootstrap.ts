/**
 * Decides whether a member with an empty data directory may bootstrap a cluster. Every bootstrap passes through
 * mayBootstrap(): those of the server, of `open()` and of the simulator. Two clusters can never be merged, so a member
 * that is unsure waits [M9].
 *
 * Three rules hold for every plan:
 * 1. A member that has belonged to a cluster never bootstraps another.
 * 2. No member bootstraps while a member that it asks belongs to a cluster, or did so at its last response.
 * 3. No member bootstraps while a member that it asks is a candidate: one that may bootstrap alone. A candidate
 *    announces itself before it asks, so at least one of two candidates sees the other. The one with the later name
 *    withdraws, and only joins.
 *
 * An empty data directory may be new or wiped, and a member that does not respond may belong to a cluster. The plans
 * differ in how many other members must be known to be empty:
 *
 *     alone      --bootstrap             a majority, because the rest are too few to have acknowledged a write
 *     alone      --bootstrap-expect 1    all members in --join
 *     together   --bootstrap-expect 3    all members in --join, of which the first three bootstrap
 *     listed     open({ cluster })       all members of the list
 *     listed     --initial-cluster       a majority of the list (static-bootstrap.ts)
 *
 * The addresses in --join-also count for rules 2 and 3 only, so they need not respond.
 *
 * A cluster may serve behind an address that times out, does not resolve, fails the TLS handshake, or responds with
 * 401, 403 or 429. So such an address holds up even a member with --bootstrap that has its majority.
 */
import type { PeerView } from '../members/peer-view.js';
import { type BootstrapVerdict, decideBootstrap, type StaticBootstrapPlan } from './static-bootstrap.js';

/** A member that bootstraps a cluster together with others. */
export interface BootstrapPeer {
  readonly name: string;
  readonly peerAddress: string;
  /** Random id of the member's data directory. */
  readonly instance: string;
}

/** The result of probing one join address. */
export type ProbeResult =
  /** The address is this member's own. */
  | { readonly kind: 'self' }
  /** The member at the address has never belonged to a cluster. */
  | { readonly kind: 'empty'; readonly founder?: BootstrapPeer | undefined; readonly isCandidate?: boolean }
  /**
   * The member belongs or belonged to a cluster, or might belong to one: it is still reading its data, or it rejects
   * the query. A bootstrap member without a leader reports the cluster's initial members in `founders`.
   */
  | { readonly kind: 'member'; readonly founders?: readonly BootstrapPeer[] | undefined }
  /** The address refused the connection. */
  | { readonly kind: 'absent' }
  /** No member responded: the address timed out or does not resolve, or a proxy has no upstream server. */
  | { readonly kind: 'silent' };

/** The peers' responses. */
interface Findings {
  /** One probe result for each address in --join, in order. */
  readonly findings: readonly ProbeResult[];
  /** The probe results of the addresses in --join-also. */
  readonly alsoFound: readonly ProbeResult[];
}

/** The configured way to bootstrap, with the peers' responses. */
export type BootstrapPlan =
  | { readonly kind: 'join-only' }
  | ({ readonly kind: 'alone'; readonly needs: 'majority' | 'all' } & Findings)
  | ({ readonly kind: 'together'; readonly size: number; readonly self: BootstrapPeer } & Findings)
  | ({
      readonly kind: 'listed';
      readonly views: readonly PeerView[];
      readonly isLastCall: boolean;
      /** True if a listed member has rejected the query, and has not responded since. */
      readonly isRefused?: boolean;
    } & StaticBootstrapPlan);

export interface BootstrapApproval {
  /** All bootstrap members, for the plan `together`. */
  readonly founders?: readonly BootstrapPeer[];
}

const FORMER_MEMBER =
  'this member has belonged to a cluster, so it only joins and never bootstraps another. If that cluster is gone for good, restore a ' +
  'backup or empty the data directory';
const WAITING_TO_JOIN = 'waiting to join a cluster';
const WAITING_FOR_OTHERS =
  'the data directory is empty: waiting for the members in --join that do not respond, because they may belong to a cluster. ' +
  'Start them. Move the address of a load balancer, or of a member that does not exist yet, to --join-also';
const WAITING_FOR_REFUSING =
  'a server at a listed peer address refuses queries, and may belong to a cluster: correct the certificates or the address, or stop ' +
  'that server and restart this member';

/**
 * `wasMember` is true if the data directory records an earlier membership. After `refuse` the member may still join a
 * cluster.
 */
export function mayBootstrap(plan: BootstrapPlan, wasMember: boolean): BootstrapVerdict<BootstrapApproval> {
  if (wasMember) return { kind: 'refuse', reason: FORMER_MEMBER };
  if (plan.kind === 'join-only') return { kind: 'refuse', reason: WAITING_TO_JOIN };
  const [candidate] = plan.kind === 'listed' ? [] : candidatesIn([...plan.findings, ...plan.alsoFound]);
  if (candidate !== undefined) return wait(`${WAITING_TO_JOIN}, which ${candidate.name} may bootstrap`);
  if (plan.kind === 'alone') return decideAlone(plan.needs, plan);
  if (plan.kind === 'together') return decideTogether(plan.size, plan.self, plan);
  const verdict = decideBootstrap(plan, plan.views, plan.isLastCall);
  if (verdict.kind === 'wait' && plan.needsAll === true && plan.isRefused === true) return wait(WAITING_FOR_REFUSING);
  if (verdict.kind !== 'go') return verdict;
  return plan.isRefused === true ? wait(WAITING_FOR_REFUSING) : { kind: 'go', value: {} };
}

/** Whether this member must let another candidate bootstrap. The lowest name wins, and the instance id breaks a tie. */
export function mustWithdraw(self: BootstrapPeer, findings: readonly ProbeResult[]): boolean {
  return candidatesIn(findings).some(({ name, instance }) =>
    name === self.name ? instance < self.instance : name < self.name,
  );
}

function candidatesIn(findings: readonly ProbeResult[]): readonly BootstrapPeer[] {
  return findings.flatMap((found) =>
    found.kind === 'empty' && found.isCandidate === true ? (found.founder ?? []) : [],
  );
}

function decideAlone(
  needs: 'majority' | 'all',
  { findings, alsoFound }: Findings,
): BootstrapVerdict<BootstrapApproval> {
  if ([...findings, ...alsoFound].some(({ kind }) => kind === 'member')) return wait(WAITING_TO_JOIN);

  // A refused connection proves that no member runs there. A silent address may hide a member that serves.
  const others = findings.filter(({ kind }) => kind !== 'self');
  const absentMax = needs === 'all' ? 0 : Math.floor(others.length / 2);
  const isUnsure = others.some(({ kind }) => kind === 'silent') || others.filter(isUnreached).length > absentMax;
  return isUnsure ? wait(WAITING_FOR_OTHERS) : { kind: 'go', value: {} };
}

function decideTogether(
  size: number,
  self: BootstrapPeer,
  { findings, alsoFound }: Findings,
): BootstrapVerdict<BootstrapApproval> {
  const members = [...findings, ...alsoFound].filter((finding) => finding.kind === 'member');
  // A bootstrap list with this data directory's instance id proves that this member was interrupted before it wrote a
  // log, so it has never voted.
  const written = members.find(({ founders }) => founders?.some(({ instance }) => instance === self.instance));
  if (written?.founders !== undefined) return { kind: 'go', value: { founders: written.founders } };

  const waiting = wait(`waiting for ${size} members to bootstrap a cluster`);
  if (members.length > 0) return waiting;

  const listed = findings.map((found) =>
    found.kind === 'self' ? self : found.kind === 'empty' ? found.founder : undefined,
  );
  // A member may leave its own address out of a list that has only the other bootstrap members.
  const founders = listed.length < size && !listed.includes(self) ? [self, ...listed] : listed.slice(0, size);
  const known = founders.filter((initialMember) => initialMember !== undefined);

  const clash = findDuplicateSetting(known);
  if (clash !== undefined) return wait(clash);
  if (known.length < size || !known.includes(self)) return waiting;
  return findings.some(isUnreached) ? wait(WAITING_FOR_OTHERS) : { kind: 'go', value: { founders: known } };
}

function isUnreached({ kind }: ProbeResult): boolean {
  return kind === 'absent' || kind === 'silent';
}

/**
 * Describes a duplicate instance id, name or peer address, which usually comes from settings copied between machines.
 */
function findDuplicateSetting(founders: readonly BootstrapPeer[]): string | undefined {
  for (const [position, one] of founders.entries()) {
    const shares = (field: keyof BootstrapPeer): boolean =>
      founders.slice(0, position).some((other) => other[field] === one[field]);
    if (shares('instance')) return `two join addresses lead to ${one.name}: list each member once in --join`;
    if (shares('name')) {
      return `two members are named ${one.name}: give each its own --name, and an empty data directory`;
    }
    if (shares('peerAddress')) {
      return `two members have the peer address ${one.peerAddress}: give each its machine's address in --peer-listen or --peer-advertise`;
    }
  }
  return undefined;
}

/**
 * Merges the latest probe results into the earlier ones. A cluster member that stops responding keeps its earlier
 * result, because its cluster outlives a restart. With `isTogether`, so does a bootstrap member, which may only be busy
 * starting.
 */
export function mergeProbeResults(
  earlier: readonly ProbeResult[],
  round: readonly ProbeResult[],
  isTogether: boolean,
): readonly ProbeResult[] {
  return round.map((finding, position) => {
    const before = earlier[position];
    const isKept = before?.kind === 'member' || (isTogether && (before?.kind === 'self' || before?.kind === 'empty'));
    return isKept && isUnreached(finding) ? before : finding;
  });
}

/**
 * The token from which all bootstrap members derive the same ids. It contains their instance ids, so every bootstrap
 * gives a new cluster id.
 */
export function bootstrapToken(founders: readonly BootstrapPeer[]): string {
  const instances = founders.map(({ instance }) => instance).toSorted();
  return `quorate ${instances.join(' ')}`;
}

function wait(reason: string): BootstrapVerdict<never> {
  return { kind: 'wait', reason };
}

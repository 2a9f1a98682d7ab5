/**
 * The page `/metrics`, in Prometheus' text format. A new metric is a row in one of the tables of this directory, then
 * `make reference`.
 */

import type { Member } from '@quorate/member';
import type { Registry } from 'prom-client';
import type { AuditLog } from '../auth/audit.js';
import type { RequestLimits } from '../auth/request-limits.js';
import type { Budget } from '../budget/budget.js';
import onDemand from '../common/on-demand.cjs';
import { ETCD_CLUSTER_VERSION, ETCD_VERSION, QUORATE_VERSION } from '../common/version.js';
import type { HealthChecks } from '../http-api/health.js';
import { AUDIT_ROWS } from './audit.js';
import { BACKUP_ROWS } from './backup.js';
import { BUDGET_ROWS } from './budget.js';
import { CALL_ROWS, type CallStats } from './calls.js';
import { CERTIFICATE_ROWS, type Certificates } from './certificates.js';
import { CHECK_ROWS } from './checks.js';
import { CLUSTER_ROWS, type ClusterIdentity } from './cluster.js';
import { DIAGNOSIS_ROWS, type Diagnosis } from './diagnosis.js';
import { FILE_ROWS } from './files.js';
import { LIMIT_ROWS } from './limits.js';
import { HEALTH_ROWS, MEMBER_ROWS, type MemberReading } from './member.js';
import type { QueueSampler } from './queue-sampler.js';
import { QUEUE_ROWS, queueMetricsOf } from './queues.js';
import { REQUEST_ROWS, RequestMetrics } from './requests.js';
import { ProcessReader, RUNTIME_ROWS } from './runtime.js';
import { type Metric, type MetricRow, metricsOf } from './scraped.js';
import { PEER_ROWS, WORK_ROWS } from './work.js';

/** Longest time that a scrape runs before it yields to the event loop. */
const SLICE_MS = 2;

/** Time to wait for the first samples of event loop lag, which is measured every 10 ms. */
const FIRST_LAG_MS = 30;

interface ScrapeCounts {
  inFlight: number;
  successes: number;
  failures: number;
}

const SCRAPE_ROWS: readonly MetricRow<ScrapeCounts>[] = [
  [
    'etcd_server_version',
    'gauge',
    'Version of etcd whose API is served, as a label.',
    () => [{ value: 1, labels: { server_version: ETCD_VERSION } }],
    ['server_version'],
  ],
  [
    'etcd_cluster_version',
    'gauge',
    "Major and minor version of the cluster's API, as a label.",
    () => [{ value: 1, labels: { cluster_version: ETCD_CLUSTER_VERSION.split('.', 2).join('.') } }],
    ['cluster_version'],
  ],
  [
    'quorate_info',
    'gauge',
    "Quorate's version, as a label.",
    () => [{ value: 1, labels: { version: QUORATE_VERSION } }],
    ['version'],
  ],
  ['promhttp_metric_handler_requests_in_flight', 'gauge', 'Scrapes in progress.', ({ inFlight: underWay }) => underWay],
  [
    'promhttp_metric_handler_requests_total',
    'counter',
    'Scrapes by status.',
    ({ successes, failures }) => [
      { value: successes, labels: { code: 200 } },
      { value: failures, labels: { code: 500 } },
      { value: 0, labels: { code: 503 } },
    ],
    ['code'],
  ],
];

/** Every table of metrics, by the title of its section in docs/reference/metrics.md. */
export const METRIC_TABLES: Readonly<Record<string, readonly MetricRow<never>[]>> = {
  Member: [...MEMBER_ROWS, ...CLUSTER_ROWS],
  'Storage and background work': WORK_ROWS,
  'Repairs and damaged files': FILE_ROWS,
  Peers: PEER_ROWS,
  'Comparison of members': CHECK_ROWS,
  'Continuous backup': BACKUP_ROWS,
  Queues: QUEUE_ROWS,
  "Requests to etcd's API": CALL_ROWS,
  'HTTP requests': REQUEST_ROWS,
  'The budget': BUDGET_ROWS,
  'Health checks': HEALTH_ROWS,
  'Slow requests, disk and settings': DIAGNOSIS_ROWS,
  Security: [...CERTIFICATE_ROWS, ...AUDIT_ROWS, ...LIMIT_ROWS],
  'Versions and scrapes': SCRAPE_ROWS,
  Process: RUNTIME_ROWS,
};

/** Optional metric sources. A feature that is undefined or off exports no metrics. */
export interface UserSources {
  readonly audit: (Pick<AuditLog, 'linesLost'> & { readonly isOff?: boolean }) | undefined;
  readonly requestLimits: RequestLimits | undefined;
}

export class Metrics {
  readonly requests: RequestMetrics = new RequestMetrics();
  readonly contentType: string;
  /**
   * Registry for the process metrics that prom-client collects itself. The library loads here and not with the first
   * scrape, because that scrape would stall requests, and Node.js never repeats a failed import.
   */
  readonly #registry: Registry = new (onDemand.promClient().Registry)();
  readonly #metrics: Metric[] = [];
  readonly #member: () => Member | undefined;
  /** The member's metrics and status, read once per scrape. Undefined while the server is starting. */
  #reading: MemberReading | undefined;
  readonly #scrapes: ScrapeCounts = { inFlight: 0, successes: 0, failures: 0 };

  #queues: QueueSampler | undefined;

  readonly #hasProcess: boolean;
  /** Resolves once the process metrics have their first values. Undefined before the first scrape. */
  #processMetricsReady: Promise<void> | undefined;

  /** `process: false` omits the process-wide metrics: memory, CPU, garbage collection and event loop. */
  constructor(member: () => Member | undefined, options: { readonly process?: boolean } = {}) {
    this.contentType = this.#registry.contentType;
    this.#member = member;
    this.#metrics.push(
      ...metricsOf(MEMBER_ROWS, () => this.#reading),
      ...metricsOf(WORK_ROWS, () => this.#reading?.metrics.work),
      ...metricsOf(FILE_ROWS, () => this.#reading?.metrics.files),
      ...metricsOf(PEER_ROWS, () => this.#reading),
      ...metricsOf(CHECK_ROWS, () => this.#reading),
      ...metricsOf(BACKUP_ROWS, () => this.#reading?.status.backup),
      ...metricsOf(REQUEST_ROWS, () => this.requests),
      ...metricsOf(SCRAPE_ROWS, () => this.#scrapes),
    );

    this.#hasProcess = options.process !== false;
    if (!this.#hasProcess) return;
    const reader = new ProcessReader();
    this.#metrics.push(...metricsOf(RUNTIME_ROWS, () => reader));
  }

  addHealth(health: HealthChecks): void {
    this.#metrics.push(...metricsOf(HEALTH_ROWS, () => health));
  }

  addCluster(identity: ClusterIdentity): void {
    this.#metrics.push(...metricsOf(CLUSTER_ROWS, () => identity));
  }

  addCertificates(certificates: Certificates): void {
    this.#metrics.push(...metricsOf(CERTIFICATE_ROWS, () => certificates));
  }

  addUsers({ audit, requestLimits }: UserSources): void {
    const add = <Source extends { readonly isOff?: boolean }>(
      rows: readonly MetricRow<Source>[],
      source?: Source,
    ): void => {
      const metrics = metricsOf(rows, () => source);
      this.#metrics.push(
        ...metrics.map((metric) => () => (source === undefined || source.isOff === true ? '' : metric())),
      );
    };
    add<NonNullable<UserSources['audit']>>(AUDIT_ROWS, audit);
    add<RequestLimits>(LIMIT_ROWS, requestLimits);
  }

  /** @internal */
  addDiagnosis(diagnosis: Diagnosis): void {
    this.#metrics.push(...metricsOf(DIAGNOSIS_ROWS, () => diagnosis));
  }

  /** @internal */
  addBudget(budget: Budget): void {
    this.#metrics.push(...metricsOf(BUDGET_ROWS, () => budget));
  }

  /** @internal */
  addQueues(sampler: QueueSampler): void {
    this.#queues = sampler;
  }

  addCalls(source: CallStats): void {
    this.#metrics.push(...metricsOf(CALL_ROWS, () => source));
  }

  /**
   * Starts collecting process metrics. Deferred to the first scrape, because sampling event loop lag causes 100 wakeups
   * per second.
   */
  async #startProcessMetrics(): Promise<void> {
    onDemand.promClient().collectDefaultMetrics({ register: this.#registry });
    // Wait for the first lag sample. An empty histogram reports a huge value as its minimum.
    await new Promise((resolve) => setTimeout(resolve, FIRST_LAG_MS));
  }

  /** Renders all metrics. Unless `namesQueues` is set, queue metrics are aggregated and reveal no queue names. */
  async render(namesQueues: boolean = false): Promise<string> {
    this.#scrapes.inFlight += 1;
    try {
      if (this.#hasProcess) await (this.#processMetricsReady ??= this.#startProcessMetrics());
      const queues = await this.#queues?.sample();
      const member = this.#member();
      this.#reading = member && { metrics: member.metrics(), status: member.cluster.status() };
      const processText = await this.#registry.metrics();

      const texts = [];
      let sinceMs = performance.now();
      const separated = this.#metrics.map((metric) => () => `${metric()}\n`);
      for (const metric of [...separated, ...queueMetricsOf(queues, namesQueues)]) {
        texts.push(metric());
        if (performance.now() - sinceMs < SLICE_MS) continue;
        await new Promise(setImmediate);
        sinceMs = performance.now();
      }

      const text = [...texts, processText].join('');
      this.#scrapes.successes += 1;
      return text;
    } catch (error) {
      this.#scrapes.failures += 1;
      throw error;
    } finally {
      this.#scrapes.inFlight -= 1;
    }
  }
}

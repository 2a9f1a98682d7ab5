/**
 * Counts HTTP requests and their durations by route, method and status. Observing a request costs two array look-ups
 * and a few additions.
 */
import type { HistogramSnapshot } from '@quorate/member';
import type { Labels, MetricRow } from './scraped.js';

const ROUTES = [
  '/key',
  '/key/{key}',
  '/register-follower',
  '/hello',
  '/cluster',
  '/health',
  '/livez',
  '/readyz',
  '/metrics',
  '/version',
  '/v3',
  'other',
] as const;
const METHODS = ['GET', 'POST', 'PUT', 'DELETE', 'other'] as const;

/**
 * Histogram bucket bounds in seconds. They range from 0.1 ms (a local read) to 30 s (the default of
 * ROUTER_REQUEST_TIMEOUT).
 */
const BOUNDS: readonly number[] = [
  0.0001, 0.00025, 0.0005, 0.001, 0.0025, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30,
];

class RouteStats {
  readonly route: string;
  readonly method: string;
  readonly labels: Labels;
  /** Number of requests for each HTTP status. Status 0 means that the client disconnected before the response. */
  readonly counts: Map<number, number> = new Map();
  /** Number of requests in each histogram bucket, not cumulative. The last bucket is +Inf. */
  readonly buckets: number[] = Array.from({ length: BOUNDS.length + 1 }, () => 0);
  sum = 0;

  constructor(route: string, method: string) {
    this.route = route;
    this.method = method;
    this.labels = { route, method };
  }

  observe(status: number, seconds: number): void {
    this.counts.set(status, (this.counts.get(status) ?? 0) + 1);
    let index = 0;
    while (index < BOUNDS.length && seconds > (BOUNDS[index] ?? 0)) index += 1;
    this.buckets[index] = (this.buckets[index] ?? 0) + 1;
    this.sum += seconds;
  }

  durations(): HistogramSnapshot {
    let running = 0;
    return { bounds: BOUNDS, cumulative: this.buckets.map((count) => (running += count)), sum: this.sum };
  }
}

export class RequestMetrics {
  readonly #routeStats: readonly RouteStats[] = ROUTES.flatMap((route) =>
    METHODS.map((method) => new RouteStats(route, method)),
  );

  observe(method: string, path: string, status: number, seconds: number): void {
    this.#routeStats[routeIndex(path) * METHODS.length + methodIndex(method)]?.observe(status, seconds);
  }

  /** Returns the counters of each route and method that has had at least one request. */
  used(): readonly RouteStats[] {
    return this.#routeStats.filter((stats) => stats.counts.size > 0);
  }
}

export const REQUEST_ROWS: readonly MetricRow<RequestMetrics>[] = [
  [
    'quorate_http_requests_total',
    'counter',
    'HTTP requests by route, method and status code (0: the client disconnected before the response).',
    (requests) =>
      requests
        .used()
        .flatMap(({ route, method, counts }) =>
          [...counts].map(([code, value]) => ({ value, labels: { route, method, code } })),
        ),
    ['route', 'method', 'code'],
  ],
  [
    'quorate_http_request_duration_seconds',
    'histogram',
    "Time from receiving an HTTP request's headers to sending its response.",
    (requests) => requests.used().map((stats) => ({ value: stats.durations(), labels: stats.labels })),
    ['route', 'method'],
  ],
];

const OTHER_ROUTE = ROUTES.length - 1;
const KEY_ROUTE = 0;
const ONE_KEY_ROUTE = 1;

/**
 * Maps a raw path to its route. All unknown paths share one route, so that clients cannot inflate label cardinality.
 */
function routeIndex(path: string): number {
  if (path.startsWith('/key/')) return ONE_KEY_ROUTE;
  if (path === '/key') return KEY_ROUTE;
  const queryStart = path.indexOf('?');
  const bare = queryStart === -1 ? path : path.slice(0, queryStart);
  const slash = bare.indexOf('/', 1);
  const index = (ROUTES as readonly string[]).indexOf(slash === -1 ? bare : bare.slice(0, slash));
  return index === -1 ? OTHER_ROUTE : index;
}

function methodIndex(method: string): number {
  const index = (METHODS as readonly string[]).indexOf(method);
  return index === -1 ? METHODS.length - 1 : index;
}

/**
 * Every route of the HTTP API, apart from etcd's API under /v3/. api.ts finds routes in this table, and does not
 * compile unless it handles each. Only /key has a fast path that skips the lookup. tools/api-report/routes.txt is
 * generated from the table.
 */
export const ROUTES = [
  ['POST', '/key', 'has a body'],
  ['GET', '/key/{key}'],
  ['PUT', '/key/{key}', 'has a body'],
  ['DELETE', '/key/{key}'],
  ['GET', '/hello'],
  ['POST', '/register-follower', 'has a body'],
  ['GET', '/cluster/status'],
  ['GET', '/cluster/revision'],
  ['GET', '/cluster/members'],
  ['GET', '/cluster/top'],
  ['POST', '/cluster/members', 'has a body'],
  ['DELETE', '/cluster/members/{member}'],
  ['POST', '/cluster/members/{member}/promote'],
  ['POST', '/cluster/transfer-leadership', 'has a body'],
  ['POST', '/cluster/check'],
  ['POST', '/cluster/raise-revision', 'has a body'],
  ['POST', '/cluster/rotate-token-key'],
  ['GET', '/health'],
  ['GET', '/livez'],
  ['GET', '/livez/{check}'],
  ['GET', '/readyz'],
  ['GET', '/readyz/{check}'],
  ['GET', '/metrics'],
  ['GET', '/version'],
] as const;

type NameOf<Row> = Row extends readonly [infer Method extends string, infer Path extends string, ...unknown[]]
  ? `${Method} ${Path}`
  : never;

/** The method and path of a route outside /key, such as `GET /hello`. */
export type HttpRoute = Exclude<NameOf<(typeof ROUTES)[number]>, `${string} /key${string}`>;

export interface FoundPath {
  /** The path as the table writes it. */
  readonly pattern: string;
  readonly methods: readonly string[];
  /** The segment in the place of the pattern's `{name}`, still percent-encoded. */
  readonly segment: string | undefined;
}

const PATHS = [...new Set<string>(ROUTES.map(([, path]) => path))].map((pattern) => ({
  pattern,
  methods: ROUTES.filter(([, path]) => path === pattern).map(([method]) => method),
  expression: new RegExp(`^${pattern.replace(/\{\w+\}/, '([^/]+)')}$`),
}));

export function findPath(path: string): FoundPath | undefined {
  for (const { pattern, methods, expression } of PATHS) {
    const match = expression.exec(path);
    if (match !== null) return { pattern, methods, segment: match[1] };
  }
  return undefined;
}

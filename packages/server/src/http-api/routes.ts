/**
 * Every route of the HTTP API, apart from etcd's API under /v3/. api-report/routes.txt is generated from this table, and a test checks that
 * api.ts serves each route.
 */
export const ROUTES: readonly (readonly [method: string, path: string, body?: 'has a body'])[] = [
  ['POST', '/key', 'has a body'],
  ['GET', '/key/{key}'],
  ['PUT', '/key/{key}', 'has a body'],
  ['DELETE', '/key/{key}'],
  ['GET', '/hello'],
  ['POST', '/register-follower', 'has a body'],
  ['GET', '/cluster/status'],
  ['GET', '/cluster/members'],
  ['POST', '/cluster/members', 'has a body'],
  ['DELETE', '/cluster/members/{member}'],
  ['POST', '/cluster/members/{member}/promote'],
  ['POST', '/cluster/transfer-leadership', 'has a body'],
  ['POST', '/cluster/raise-revision', 'has a body'],
  ['POST', '/cluster/rotate-token-key'],
  ['GET', '/health'],
  ['GET', '/livez'],
  ['GET', '/livez/{check}'],
  ['GET', '/readyz'],
  ['GET', '/readyz/{check}'],
  ['GET', '/metrics'],
  ['GET', '/version'],
];

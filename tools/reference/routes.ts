/** Writes the report of all routes. */
import { METHODS_BY_HTTP_PATH, METHODS_BY_PATH } from '@quorate/proto';
import { ROUTES } from '@quorate/server/internal';
import { reportOf } from './report.js';

export function routesReport(): string {
  return reportOf('Routes of the client port', [
    ...ROUTES.map(([method, path]) => `${method} ${path}: HTTP API`),
    ...[...METHODS_BY_HTTP_PATH].map(([path, method]) => `POST ${path}: JSON for ${method.path}`),
    ...[...METHODS_BY_PATH].map(([path, { kind }]) => `gRPC ${path}: ${kind}`),
  ]);
}

/** Internal entry point: the parts from which tests build a server. */

export type { Audit, AuditEntry } from './auth/audit.js';
export { budgetUserLookup } from './auth/budget-users.js';
export { Callers, toStoredName } from './auth/callers.js';
export { Jwt } from './auth/jwt.js';
export { RequestLimits } from './auth/request-limits.js';
export { Budget, type BudgetOptions } from './budget/budget.js';
export { deleteOperation, putOperation, txnOperation } from './etcd/common/translate.js';
export { EtcdEndpoint } from './etcd/transport/endpoint.js';
export { HttpServer, type HttpServerOptions, type HttpTlsOptions } from './http/server.js';
export { Admission, JOIN_TOKEN_HEADER, statusTokenOf } from './http-api/admission.js';
export { HttpApi } from './http-api/api.js';
export { HealthChecks } from './http-api/health.js';
export { fetchMemberStatus } from './http-api/member-status.js';
export { ROUTES } from './http-api/routes.js';
export { ServerTls } from './tls/server-tls.js';

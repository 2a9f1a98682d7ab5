/** Describes the health checks, the metrics and the version. */
import {
  arrayOf,
  BOOLEAN,
  json,
  object,
  type Part,
  type Parts,
  parameter,
  STRING,
  text,
  textErrors,
} from './schemas.js';

const ERRORS = textErrors('An error. A failed check has the status 503, and gives its reason.');
const CHECK = parameter('path', 'check', STRING, 'The name of a check, such as serializable_read.');
const EXCLUDE = parameter('query', 'exclude', arrayOf(STRING), 'The checks or alarms to ignore.');
const VERBOSE = parameter('query', 'verbose', STRING, 'Lists the checks, whatever its value is.');
const PASSED = text('The check has passed.');

function operation(operationId: string, summary: string, response: Part, parameters?: readonly Part[]): Part {
  return { operationId, summary, parameters, responses: { 200: response, ...ERRORS } };
}

export const HEALTH_OPERATIONS: Parts = {
  'GET /health': operation(
    'getHealth',
    'Check the leader and the alarms',
    json('The cluster is healthy.', object({ health: STRING, reason: STRING })),
    [parameter('query', 'serializable', BOOLEAN, 'Needs no leader.'), EXCLUDE],
  ),
  'GET /livez': operation('getLiveness', 'Check that the member is alive', PASSED, [VERBOSE, EXCLUDE]),
  'GET /livez/{check}': operation('getLivenessCheck', 'Run one liveness check', PASSED, [CHECK]),
  'GET /readyz': operation('getReadiness', 'Check that the member can serve', PASSED, [VERBOSE, EXCLUDE]),
  'GET /readyz/{check}': operation('getReadinessCheck', 'Run one readiness check', PASSED, [CHECK]),
  'GET /metrics': operation('getMetrics', 'Read the metrics', text("The metrics in Prometheus's format.")),
  'GET /version': operation(
    'getVersion',
    'Read the versions',
    json(
      "The versions of Quorate and of etcd's API.",
      object({ etcdserver: STRING, etcdcluster: STRING, storage: STRING, quorate: STRING }),
    ),
  ),
  'GET /hello': operation('getHello', 'Check that the port responds', text('The text "world!".')),
};

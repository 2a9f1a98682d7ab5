/** Writes the OpenAPI description of the client port. It uses OpenAPI 3.0, which more generators read than 3.1. */
import { CLUSTER_OPERATIONS, CLUSTER_SCHEMAS } from './cluster.js';
import { describeGateway } from './gateway.js';
import { HEALTH_OPERATIONS } from './health.js';
import { KEY_OPERATIONS, KEY_SCHEMAS } from './keys.js';
import { HTTP_ERROR, type Parts } from './schemas.js';

export function openApiDocument(): string {
  const gateway = describeGateway();
  const groups = {
    keys: KEY_OPERATIONS,
    health: HEALTH_OPERATIONS,
    cluster: CLUSTER_OPERATIONS,
    etcd: gateway.operations,
  };

  const paths: Record<string, Parts> = {};
  for (const [tag, operations] of Object.entries(groups)) {
    for (const [route, operation] of Object.entries(operations)) {
      const [method = '', path = ''] = route.split(' ');
      paths[path] = { ...paths[path], [method.toLowerCase()]: { tags: [tag], ...operation } };
    }
  }

  const document = {
    openapi: '3.0.3',
    info: {
      title: 'Quorate',
      // Releases only add to the API, so this version does not follow the package's.
      version: '1',
      description:
        'The HTTP API of a member. Each GET route also takes HEAD. ' +
        'Below /v3/, bytes are base64, 64-bit integers are strings, ' +
        'and a response omits fields that are zero, false or empty.',
      license: { name: 'Apache-2.0' },
    },
    servers: [{ url: 'http://localhost:2379', description: "Any member's client port." }],
    security: [{}, { password: [] }, { token: [] }],
    paths,
    components: {
      securitySchemes: {
        password: { type: 'http', scheme: 'basic' },
        token: { type: 'apiKey', in: 'header', name: 'Authorization', description: 'From /v3/auth/authenticate.' },
      },
      schemas: { HttpError: HTTP_ERROR, ...KEY_SCHEMAS, ...CLUSTER_SCHEMAS, ...gateway.schemas },
    },
  };
  return `${JSON.stringify(document, undefined, 2)}\n`;
}

/** Runs the release workflow's check of the package's name against a mock of the registry and of GitHub's issuer. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { after, before, test } from 'node:test';
import { run } from '../package/application.js';
import { ROOT } from './tools.js';

/** A body or a status for each token, method and path. */
const RESPONSES: Readonly<Record<string, object | number>> = {
  'job GET /issuer?audience=npm%3A127.0.0.1': { value: 'oidc' },
  'oidc POST /-/npm/v1/oidc/token/exchange/package/@me%2ftrusting': { token: 'short-lived' },
  'expired GET /-/whoami': 401,
  'valid GET /-/whoami': { username: 'me' },
  'valid GET /mine': { maintainers: [{ name: 'other' }, { name: 'me' }] },
  'valid GET /taken': { maintainers: [{ name: 'other' }] },
  'valid GET /broken': 503,
  'valid GET /-/org/ours/user': { me: 'developer' },
  'valid GET /-/org/theirs/user': { other: 'owner' },
};

const mock = createServer(({ headers, method, url }, response) => {
  const found = RESPONSES[`${headers.authorization?.replace('Bearer ', '')} ${method} ${url}`] ?? 404;
  response.writeHead(typeof found === 'number' ? found : 200).end(JSON.stringify(found));
});
before(() => once(mock.listen(0, '127.0.0.1'), 'listening'));
after(() => mock.close());

function check(name: string, token = ''): Promise<string> {
  const address = `http://127.0.0.1:${(mock.address() as AddressInfo).port}/`;
  // The workflow runs the source, which an older Node.js cannot.
  const program =
    Number.parseInt(process.versions.node, 10) >= 24 ? 'tools/may-publish.ts' : 'tools/dist/may-publish.js';
  return run(process.execPath, [program, address], ROOT, {
    NPM_PACKAGE: name,
    NPM_TOKEN: token,
    ACTIONS_ID_TOKEN_REQUEST_URL: `${address}issuer`,
    ACTIONS_ID_TOKEN_REQUEST_TOKEN: 'job',
  });
}

test("a token may publish its user's package, and a free name in its user's scopes", async () => {
  for (const name of ['mine', 'free', '@me/free', '@ours/free']) {
    assert.equal(await check(name, 'valid'), `this workflow may publish ${name}\n`);
  }
});

test("somebody else's package or scope stops the release", async () => {
  await assert.rejects(check('taken', 'valid'), /taken is somebody else's package/);
  await assert.rejects(check('@theirs/free', 'valid'), /me is not a member of the organization theirs/);
});

test('without a token, the package must trust the workflow', async () => {
  assert.match(await check('@me/trusting'), /may publish/);
  await assert.rejects(check('mine'), /mine does not trust this workflow/);
});

test('a missing name, an expired token or a failing registry stops the release', async () => {
  await assert.rejects(check('', 'valid'), /NPM_PACKAGE is ''/);
  await assert.rejects(check('free', 'expired'), /did not accept NPM_TOKEN \(HTTP 401\)/);
  await assert.rejects(check('broken', 'valid'), /cannot look up broken \(HTTP 503\)/);
});

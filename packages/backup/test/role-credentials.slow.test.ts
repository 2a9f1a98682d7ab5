/**
 * The sources of credentials that no setting names. One mock on loopback plays every service, and no test sees the
 * process's variables.
 */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { waitUntil } from '@quorate/testkit/common/waiting';
import { roleCredentials } from '../src/bucket/role-credentials.js';
import type { Environment, S3Settings } from '../src/bucket/target.js';
import { openArchive } from '../src/open.js';

const HOUR_MS = 3_600_000;

async function mock(t: TestContext) {
  const home = mkdtempSync(path.join(tmpdir(), 'quorate-archive-'));
  const state = { status: 200, dateMs: Date.now(), tokens: [] as string[], keys: [] as string[] };
  const server = createServer((request, response) => {
    void text(request).then((body) => {
      const { authorization = '' } = request.headers;
      if (request.method === 'PUT') {
        state.keys.push(
          `${/Credential=(\w+)/.exec(authorization)?.[1]} ${String(request.headers['x-amz-security-token'])}`,
        );
        return response.end();
      }
      const form = new URLSearchParams(body);
      const count = state.tokens.push(body ? `${form.get('RoleArn')} ${form.get('WebIdentityToken')}` : authorization);
      const Expiration = new Date(state.dateMs + HOUR_MS).toISOString();
      const grant = { AccessKeyId: `key${count}`, SecretAccessKey: 'secret', Expiration };
      const xml = Object.entries({ ...grant, SessionToken: 'session' }).map(
        ([name, one]) => `<${name}>${one}</${name}>`,
      );
      return response.writeHead(state.status).end(body ? xml.join('') : JSON.stringify({ ...grant, Token: 'session' }));
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  t.after(() => {
    server.close().closeAllConnections();
    rmSync(home, { recursive: true });
  });
  const endpoint = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const file = path.join(home, 'token');
  writeFileSync(file, 'first\n');
  const warnings: string[] = [];
  const warn = (warning: string): void => void warnings.push(warning);
  const open = async (env: Environment, s3: S3Settings = {}) =>
    (await openArchive({ url: 's3://bucket/a', keyFile: 'none', s3: { endpoint, ...s3 } }, { env, warn })).bucket;
  const web = { AWS_WEB_IDENTITY_TOKEN_FILE: file, AWS_ROLE_ARN: 'arn:role', AWS_ENDPOINT_URL_STS: endpoint };
  const agent = { AWS_CONTAINER_CREDENTIALS_FULL_URI: `${endpoint}/v1`, AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE: file };
  return { state, warnings, home, file, open, web, agent };
}

test('role credentials are fetched on first use and shared between requests', async (t) => {
  const { state, open, web, agent } = await mock(t);
  for (const [at, env] of [web, agent].entries()) {
    const bucket = await open(env);
    assert.equal(state.tokens.length, at);
    await Promise.all(['a', 'b'].map((name) => bucket.put(name, Uint8Array.of(1))));
  }
  assert.deepEqual(state.tokens, ['arn:role first', 'first']);
  assert.deepEqual(state.keys, ['key1 session', 'key1 session', 'key2 session', 'key2 session']);
  state.status = 403;
  const message = /failed to get credentials from \S+: status 403$/;
  await assert.rejects((await open(web)).put('a', Uint8Array.of(1)), { kind: 'denied', message });
  state.status = 503;
  await assert.rejects((await open(agent)).put('a', Uint8Array.of(1)), { kind: 'unavailable' });
});

test('role credentials are renewed early, and remain in use until they expire if renewal fails', async (t) => {
  const { state, file, web } = await mock(t);
  const source = roleCredentials(web, undefined, () => state.dateMs) ?? assert.fail('the variables name a role');
  const key = async (): Promise<string> => (await source()).accessKeyId;
  assert.equal(await key(), 'key1');
  writeFileSync(file, 'second');
  state.dateMs += 0.6 * HOUR_MS;
  await waitUntil(async () => (await key()) === 'key2', 'the renewal');
  assert.deepEqual(state.tokens, ['arn:role first', 'arn:role second']);
  state.status = 503;
  state.dateMs += 0.9 * HOUR_MS;
  assert.equal(await key(), 'key2');
  state.dateMs += 0.2 * HOUR_MS;
  await assert.rejects(key(), { kind: 'unavailable' });
});

test('an access key takes precedence over a role, and a role over the default credentials file', async (t) => {
  const { state, home, open, agent } = await mock(t);
  await assert.rejects(open({ HOME: home }), /S3 needs credentials/);
  mkdirSync(path.join(home, '.aws'));
  writeFileSync(path.join(home, '.aws', 'credentials'), '[default]\naws_access_key_id=file\naws_secret_access_key=x');
  for (const env of [{ ...agent, AWS_ACCESS_KEY_ID: 'variable', AWS_SECRET_ACCESS_KEY: 'x' }, agent, {}]) {
    await (await open({ ...env, HOME: home })).put('a', Uint8Array.of(1));
  }
  assert.deepEqual(state.keys, ['variable undefined', 'key1 session', 'file undefined']);
});

test('opening a bucket fails if the profile named by AWS_PROFILE is not in the shared credentials file', async (t) => {
  const { state, file, open } = await mock(t);
  writeFileSync(file, '[admin]\naws_access_key_id=admin\naws_secret_access_key=x');
  const env = { AWS_SHARED_CREDENTIALS_FILE: file, AWS_PROFILE: 'readonly' };
  await assert.rejects(open(env), { kind: 'invalid-setting', message: /the profile named by AWS_PROFILE is not in/ });
  await (await open(env, { credentialsFile: file })).put('a', Uint8Array.of(1));
  assert.deepEqual(state.keys, ['admin undefined']);
});

test("an env file's access key is used unless the environment provides credentials", async (t) => {
  const { state, open, agent } = await mock(t);
  const variables = { AWS_ACCESS_KEY_ID: 'file', AWS_SECRET_ACCESS_KEY: 'x', AWS_SESSION_TOKEN: 'of-file' };
  for (const env of [{}, { AWS_ACCESS_KEY_ID: 'variable', AWS_SECRET_ACCESS_KEY: 'y' }, agent]) {
    await (await open(env, { variables })).put('a', Uint8Array.of(1));
  }
  assert.deepEqual(state.keys, ['file of-file', 'variable undefined', 'key1 session']);
});

test('incomplete role settings are rejected', () => {
  for (const [env, message] of [
    [{ AWS_WEB_IDENTITY_TOKEN_FILE: 'file' }, /requires AWS_ROLE_ARN/],
    [{ AWS_WEB_IDENTITY_TOKEN_FILE: 'file', AWS_ROLE_ARN: 'arn:role' }, /require AWS_ENDPOINT_URL_STS/],
    [{ AWS_CONTAINER_CREDENTIALS_RELATIVE_URI: '/path' }, /does not include a host/],
    [{ AWS_CONTAINER_CREDENTIALS_FULL_URI: '/path' }, /must be an HTTP URL/],
  ] as const) {
    assert.throws(() => roleCredentials(env), { kind: 'invalid-setting', message });
  }
});

const section = (name: string, id: string): string =>
  `[${name}]\naws_access_key_id = ${id}\naws_secret_access_key = x\n`;

test('ambiguous AWS credential settings cause one warning that names the access key in use', async (t) => {
  const { state, warnings, home, open } = await mock(t);
  mkdirSync(path.join(home, '.aws'));
  writeFileSync(path.join(home, '.aws', 'config'), '[profile ops]\nrole_arn = arn:role\nsource_profile = ops\n');
  const key = { AWS_ACCESS_KEY_ID: 'used', AWS_SECRET_ACCESS_KEY: 'x' };
  const [usual, personal] = [section('default', 'used') + section('personal', 'other'), { AWS_PROFILE: 'personal' }];
  const cases: readonly (readonly [string, Environment, S3Settings, RegExp?])[] = [
    [usual, {}, {}],
    [usual, { AWS_SHARED_CREDENTIALS_FILE: '~/.aws/credentials' }, {}],
    [usual, { AWS_PROFILE: 'missing' }, { credentialsFile: '~/.aws/credentials' }],
    [
      section('personal', 'used'),
      personal,
      { variables: { ...key, AWS_ACCESS_KEY_ID: 'other' } },
      /\[personal\] takes precedence over the env file's/,
    ],
    [usual, { ...personal, ...key }, {}, /key used: .* takes precedence over AWS_PROFILE/],
    [section('production', 'used'), {}, {}, /key used: the profile \[production\] .* is the only profile/],
    [usual + section('default', 'later'), {}, {}, /key used: .* defined more than once/],
    [`${section('default', 'used')}role_arn = arn:role`, {}, {}, /key used: .* role_arn/],
    [section('ops', 'used'), { AWS_PROFILE: 'ops' }, {}, /key used: .* role_arn/],
  ];
  for (const [content, env, s3, warning] of cases) {
    writeFileSync(path.join(home, '.aws', 'credentials'), content);
    await (await open({ ...env, HOME: home }, s3)).put('a', Uint8Array.of(1));
    assert.match(warnings.pop() ?? '', warning ?? /^$/);
    assert.deepEqual([state.keys.splice(0), warnings], [['used undefined'], []]);
  }
});

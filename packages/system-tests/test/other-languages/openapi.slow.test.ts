/** Checks the OpenAPI description with standard tools, and against a real cluster with users. */
import assert from 'node:assert/strict';
import { readFileSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { freePorts, ProcessCluster, STEADY_ENV, waitUntil } from '@quorate/testkit';
import { skipWithout } from '@quorate/testkit/common/tools';
import { shortLivedCommand } from '../common/support.js';
import { install, python, ROOT, SOURCES } from './python.js';
import { FILE, OPERATIONS, Recorder } from './recorder.js';

const TOOLS = ['openapi-spec-validator==0.9.0', 'openapi-schema-validator==0.9.0', 'openapi-python-client==0.29.1'];
const ROOT_USER = { name: 'root', password: 'a password for tests' };
const AUTHORIZATION = `Basic ${btoa(`root:${ROOT_USER.password}`)}`;

async function callKeys(http: Recorder): Promise<void> {
  await http.send(201, 'POST /key', { key: 'a', value: '€' });
  await http.send(409, 'POST /key', { key: 'a' });
  await http.send(400, 'POST /key', {});
  await http.send(200, 'GET /key/a?consistency=serializable');
  await http.send(304, 'GET /key/a', undefined, { 'if-none-match': '*' });
  await http.send(412, 'PUT /key/a', { value: 'b' }, { 'if-none-match': '*' });
  await http.send(200, 'PUT /key/a', { value: 'b' });
  await http.send(201, 'PUT /key/b', { value: 'b' });
  await http.send(200, 'DELETE /key/a');
  await http.send(404, 'DELETE /key/a');
  await http.send(404, 'GET /key/a');
  await http.send(200, 'GET /key/a?history=true');
}

async function callEtcd(http: Recorder): Promise<void> {
  const [key, ID] = [btoa('b'), '9223372036854775807'];
  await http.send(200, 'POST /v3/lease/grant', { ID, TTL: '600' });
  await http.send(200, 'POST /v3/kv/put', { key, value: key, lease: ID, prev_kv: true });
  await http.send(200, 'POST /v3/kv/range', { key, sort_order: 'DESCEND' });
  await http.send(200, 'POST /v3/lease/keepalive', { ID });
  await http.send(200, 'POST /v3/lease/timetolive', { ID, keys: true });
  await http.send(200, 'POST /v3/kv/txn', {
    compare: [{ key, target: 'LEASE', lease: ID }],
    success: [{ request_range: { key } }, { request_txn: { success: [{ request_put: { key } }] } }],
  });
  await http.send(200, 'POST /v3/kv/deleterange', { key, prev_kv: true });
  await http.send(200, 'POST /v3/watch', { create_request: { key, start_revision: '1', prev_kv: true } });

  const held = (await http.send(200, 'POST /v3/lock/lock', { name: key, lease: ID })) as { key: string };
  await http.send(200, 'POST /v3/lock/unlock', { key: held.key });
  await http.send(200, 'POST /v3/lease/revoke', { ID });

  await http.send(404, 'POST /v3/lease/revoke', { ID });
  await http.send(400, 'POST /v3/kv/put', { key: 'not base64!' });
  await http.send(400, 'POST /v3/watch', { create_request: { key: 'not base64!' } });
}

async function callHealth(http: Recorder): Promise<void> {
  for (const name of ['health?exclude=NOSPACE', 'metrics', 'version', 'hello']) {
    await http.send(200, `GET /${name}`);
  }
  for (const name of ['livez', 'readyz']) {
    await http.send(200, `GET /${name}?verbose`);
    await http.send(200, `GET /${name}/serializable_read`);
    await http.send(404, `GET /${name}/unknown`);
  }
}

async function callCluster(http: Recorder, cluster: ProcessCluster): Promise<void> {
  const [port] = await freePorts(1);
  const absent = { follower_id: 'absent', follower_addr: `127.0.0.1:${port}` };
  await http.send(200, 'POST /register-follower', absent, { accept: 'application/json' });
  await http.send(409, 'POST /cluster/members/absent/promote');
  await http.send(200, 'DELETE /cluster/members/absent?rejoin=true');
  await http.send(404, 'DELETE /cluster/members/absent');
  await http.send(400, 'POST /cluster/members', {});

  const second = await cluster.addMember();
  await http.send(200, 'POST /cluster/members', {
    name: second.name,
    peerAddress: second.peerAddress,
  });
  second.start();
  // The promotion is refused until the learner has caught up.
  await waitUntil(() => http.send(200, `POST /cluster/members/${second.name}/promote`).catch(() => false));
  await cluster.waitReady();

  await http.send(200, 'POST /cluster/check');
  await Promise.all([http.send(200, 'GET /cluster/top?seconds=0.5&depth=1'), http.send(404, 'GET /key/a')]);
  for (const name of ['status', 'members', `revision?at=${Date.now()}`]) {
    await http.send(200, `GET /cluster/${name}`);
  }
  await http.send(410, 'GET /cluster/revision?at=1');
  await http.send(200, 'POST /cluster/raise-revision', { above: 1000 });
  await http.send(200, 'POST /cluster/transfer-leadership', { target: second.name });
}

async function callWithUsers(http: Recorder, url: string): Promise<void> {
  const steps = { 'user/add': ROOT_USER, 'user/grant': { user: 'root', role: 'root' }, enable: {} };
  for (const [step, body] of Object.entries(steps)) {
    const response = await fetch(`${url}/v3/auth/${step}`, { method: 'POST', body: JSON.stringify(body) });
    assert.ok(response.ok, await response.text());
  }

  const { token } = (await http.send(200, 'POST /v3/auth/authenticate', ROOT_USER)) as { token: string };
  const withToken = { authorization: token };
  await http.send(201, 'PUT /key/c', { value: 'c' }, withToken);
  await http.send(200, 'GET /key/c?history=true');
  await http.send(200, 'POST /cluster/rotate-token-key');

  await http.send(401, 'GET /key/c', undefined, withToken);
  await http.send(401, 'GET /cluster/members', undefined, withToken);
  await http.send(401, 'POST /v3/kv/range', { key: btoa('c') }, withToken);
}

describe('the OpenAPI description', { skip: skipWithout('python3') }, () => {
  let cluster: ProcessCluster;
  let url: string;
  let packages: string;
  let env: NodeJS.ProcessEnv;

  before(async () => {
    cluster = await ProcessCluster.start({ size: 1, command: shortLivedCommand, env: STEADY_ENV });
    url = `http://${cluster.member('node1').address}`;
    packages = path.join(cluster.folder, 'python');
    env = await install(packages, TOOLS);
  });
  after(() => cluster.stop());

  it('passes a standard validator', async () => {
    assert.match(await python(env, '-m', 'openapi_spec_validator', FILE), /OK$/m);
  });

  it('lists exactly the routes that the server has, excluding those under /v3/', () => {
    const served = readFileSync(path.join(ROOT, 'tools/api-report/routes.txt'), 'utf8').match(/^.+(?=: HTTP API)/gm);
    assert.deepEqual([...OPERATIONS.keys()].filter((route) => !route.includes('/v3/')).toSorted(), served?.toSorted());
  });

  it('matches real responses and errors', async () => {
    const http = new Recorder(url, AUTHORIZATION);
    await callKeys(http);
    await callEtcd(http);
    await callHealth(http);
    await callCluster(http, cluster);
    await callWithUsers(http, url);
    assert.deepEqual([...http.untried], []);

    const recording = path.join(cluster.folder, 'recording.json');
    writeFileSync(recording, JSON.stringify(http));
    assert.equal(await python(env, path.join(SOURCES, 'validate_bodies.py'), recording), '');
  });

  it('produces a working client when passed to a code generator', async () => {
    const output = ['--meta', 'none', '--output-path', path.join(packages, 'quorate_client')];
    await python(env, '-m', 'openapi_python_client', 'generate', '--path', FILE, '--fail-on-warning', ...output);
    assert.equal(
      await python(env, path.join(SOURCES, 'generated_client.py'), url, AUTHORIZATION),
      'blue\nred\n2\nnode1\n400 value size exceeded\npermission-denied\n',
    );
  });
});

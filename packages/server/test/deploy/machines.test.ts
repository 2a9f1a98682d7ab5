/**
 * Starts members with the environment variables from the Compose file, and in another test with those from the systemd unit. The members
 * must form a cluster, and form it again after all are killed and one has lost its data.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { test } from 'node:test';
import { parseEnv } from 'node:util';
import { ProcessCluster } from '@quorate/replica/testing';
import { parse } from 'yaml';
import { expectStatus, shortLivedCommand } from '../processes/support.js';
import { type Env, Place } from './places.js';
import { DEPLOY, toolFor } from './tools.js';

const COMPOSE_FILE = path.join(DEPLOY, 'compose', 'compose.yaml');
const options = { skip: process.platform !== 'linux' && 'each member needs a loopback address of its own' };

/** `environments` maps each host name to that host's environment variables. `mount` is the path at which the data volume is mounted. */
async function livesOn(environments: ReadonlyMap<string, Env>, mount: string): Promise<void> {
  const cluster = await ProcessCluster.create({ size: 0, command: shortLivedCommand });
  try {
    const { folder } = cluster;
    const places = new Map(
      [...environments.keys()].map((name) => [name, new Place({ name, folder, mounts: [mount] })]),
    );
    for (const [name, env] of environments) {
      const place = places.get(name) as Place;
      cluster.members.push(place.member(place.env(env, (host) => places.get(host)?.address)));
    }
    for (const member of cluster.members) member.start();
    await cluster.waitReady();
    const [first, second] = cluster.members;
    assert.ok(first !== undefined && second !== undefined);
    expectStatus(await first.call({ method: 'PUT', path: '/key/a', body: { value: 'kept' } }), 201);
    await Promise.all(cluster.members.map((member) => member.kill('SIGKILL')));
    first.wipe();
    places.get(first.name)?.mount();
    for (const member of cluster.members) member.start();
    await cluster.waitReady();
    const read = await first.call({ method: 'GET', path: '/key/a' });
    assert.equal(read.kind === 'answer' && read.body, '{ "a" : "kept" }');
  } finally {
    await cluster.stop();
  }
}

test('three containers of the Compose file are one cluster, also when one has lost its volume', options, async () => {
  const { services } = parse(readFileSync(COMPOSE_FILE, 'utf8'), { merge: true }) as {
    readonly services: Readonly<Record<string, { readonly environment: Env }>>;
  };
  const environments = Object.entries(services).map(([name, { environment }]) => [name, environment] as const);
  assert.equal(environments.length, 3);
  await livesOn(new Map(environments), '/data');
});

test('docker-compose finds no fault with the Compose file', async (t) => {
  await toolFor(t, 'docker-compose')?.run('-f', COMPOSE_FILE, 'config', '--quiet');
});

test(
  'three machines with the unit and its file are one cluster, also when one has lost its folder',
  options,
  async () => {
    const unit = readFileSync(path.join(DEPLOY, 'systemd', 'quorate.service'), 'utf8');
    const own = [...unit.matchAll(/^Environment=(.*)$/gm)].map(([, line]) => line).join('\n');
    const shared = readFileSync(path.join(DEPLOY, 'systemd', 'quorate.env'), 'utf8');
    const names = ['node1', 'node2', 'node3'];
    const environments = names.map((name) => {
      const env = { ...parseEnv(own.replaceAll('%H', name)), ...parseEnv(shared) } as Env;
      return [name, env] as const;
    });
    await livesOn(new Map(environments), '/var/lib/quorate');
  },
);

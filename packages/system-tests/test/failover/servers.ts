/** The stage with three servers, to which the program connects. */

import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { json } from 'node:stream/consumers';
import { Client, type ClientOptions } from '@quorate/client';
import type { MemberStatus } from '@quorate/member';
import { CONDITION_TIMEOUT_MS, ProcessCluster, type ProcessMember, waitUntil } from '@quorate/testkit';
import { storeOf } from '@quorate/testkit/common/store-of';
import { sendRequest } from '@quorate/testkit/processes/http-call';
import { VERSIONS } from '@quorate/transport/wire';
import { shortLivedCommand } from '../common/support.js';
import { type Front, isHealthy, startBalancer, startChangingName, startHaproxy } from './fronts.js';
import { FAULTY_NETWORK, order, orderNetwork, type Scene, type Stage } from './scene.js';

const APP = { user: 'app', password: 'the password of app' };

/**
 * The limit is small, because the time to fill it counts against the program's locks. Each command needs a connection
 * of its own.
 */
const connectionsMaxOf = ({ cell }: Scene): number => (cell.way === 'command-line' ? 10 : 4);
const command = (): string[] => shortLivedCommand().toSpliced(1, 0, FAULTY_NETWORK);
const urlOf = ({ isSecure }: Scene, address: string): string => `${isSecure ? 'https' : 'http'}://${address}`;
const ready = (member: ProcessMember): Promise<unknown> =>
  waitUntil(() => isHealthy(member), `${member.name} is ready`);

export async function startServers(scene: Scene, hasHaproxy: boolean): Promise<Stage> {
  const { way, role } = scene.cell;
  const members = await startMembers(scene);
  const [first] = members as [ProcessMember];
  const ids = await Promise.all(members.map(async (member) => (await statusOf(scene, member)).id));
  let front: Front = { addresses: members.map(({ address }) => address) };
  if (way === 'balancer') front = await (hasHaproxy ? startHaproxy : startBalancer)(scene, members);
  if (way === 'changing-name') front = await startChangingName(scene, members);
  const connect = { ...optionsOf(scene, front.addresses, 'app'), ...(scene.isSecure && { auth: APP }) };
  const program = scene.startProgram('program', { way, connect }, front.env);

  /** Every command begins at the first endpoint. */
  const used = async (): Promise<ProcessMember> =>
    way === 'command-line'
      ? first
      : (members[ids.indexOf(await order(program, 'serverId'))] ?? assert.fail('no member'));
  const victim = (): Promise<ProcessMember> =>
    waitUntil(async () => {
      const member = await used();
      const status = await statusOf(scene, member);
      if (status.role === role) return status.leaderId !== 0 && member;
      await askAsRoot(scene, member, '/cluster/transfer-leadership', role === 'leader' ? { target: member.name } : {});
      return false;
    }, `the program uses a ${role}`);
  const checkLeft = async (member: ProcessMember): Promise<void> => {
    if (way !== 'command-line') assert.notEqual((await used()).name, member.name, 'the program has not moved');
  };
  return { members, program, victim, ready, checkLeft, fill: (member) => fill(scene, member, program) };
}

async function startMembers(scene: Scene): Promise<readonly ProcessMember[]> {
  const { isSecure, folder, cell } = scene;
  if (isSecure) await scene.issueCertificates();
  const env = {
    ...(isSecure && {
      QUORATE_TLS_DIR: scene.file('tls'),
      QUORATE_ROOT_CERTIFICATE: 'true',
      QUORATE_TLS_PLAIN: 'probes',
    }),
    ...(cell.failure === 'out-of-room' && { QUORATE_HTTP_CONNECTIONS_MAX: String(connectionsMaxOf(scene)) }),
  };
  const { members } = await ProcessCluster.create({ size: 3, command, env, folder });
  scene.processes.push(...members);
  for (const member of members) member.start();
  for (const member of members) {
    await ready(member);
    await waitUntil(async () => {
      const { clusterVersion, members: known } = await statusOf(scene, member);
      return clusterVersion === VERSIONS.highest && known.filter(({ voter }) => voter).length === 3;
    }, 'all members vote');
  }
  if (isSecure) await addUser(scene, members[0] as ProcessMember);
  return members;
}

async function addUser(scene: Scene, { address }: ProcessMember): Promise<void> {
  const root = new Client(optionsOf(scene, [address], 'root'));
  try {
    await root.auth.addRole('app');
    await root.auth.grantPermission('app', 'readwrite', { prefix: 'app/' });
    await root.auth.addUser(APP.user, APP.password);
    await root.auth.grantRole(APP.user, 'app');
  } finally {
    await root.close();
  }
}

/**
 * A full member still serves its old connections. So the program loses its connection, and is held back while other
 * clients take every place. These have the program's address and user, because a member makes room for a different
 * caller.
 */
async function fill(scene: Scene, member: ProcessMember, program: ProcessMember): Promise<void> {
  program.pause();
  await orderNetwork(member, { drop: member.address });
  const filling = Array.from({ length: connectionsMaxOf(scene) }, async () => {
    const client = new Client({ ...optionsOf(scene, [member.address], 'app'), backoffMaxMs: 50 });
    scene.cleanups.push(() => client.close());
    await waitUntil(() => storeOf(client).watch({ key: 'app/none' }).batches().next(), 'another client has a place');
  });
  await Promise.all(filling);
  program.resume();
}

function optionsOf(scene: Scene, addresses: readonly string[], user: string): ClientOptions {
  const endpoints = addresses.map((address) => urlOf(scene, address));
  return { endpoints, ...(scene.isSecure && { tls: scene.tlsOf(user) }) };
}

function statusOf(scene: Scene, member: ProcessMember): Promise<MemberStatus> {
  return askAsRoot(scene, member, '/cluster/status') as Promise<MemberStatus>;
}

async function askAsRoot(scene: Scene, { address }: ProcessMember, route: string, body?: object): Promise<unknown> {
  const { caFile, certFile, keyFile } = scene.tlsOf('root');
  const options = {
    ...(scene.isSecure && { ca: readFileSync(caFile), cert: readFileSync(certFile), key: readFileSync(keyFile) }),
    ...(body && { method: 'POST', headers: { 'content-type': 'application/json' } }),
    agent: false,
    signal: AbortSignal.timeout(CONDITION_TIMEOUT_MS),
  };
  return await json(await sendRequest(urlOf(scene, address) + route, options, JSON.stringify(body)));
}

/**
 * One address for three members: a balancer, or a name. Both lead new connections to the healthy members in turn, and
 * leave old connections alone, as a Service of Kubernetes does.
 */
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { freePorts, type ProcessMember } from '@quorate/testkit';
import { replaceFile } from '../deploy/places.js';
import { HOST_NAME, type Scene } from './scene.js';

/** Interval and timeout of health checks. A failed member gets new connections for up to twice this time. */
const CHECK_MS = 1_000;
const NAME_CHANGE_MS = 300;

export interface Front {
  readonly addresses: readonly string[];
  /** Variables for the program's process. */
  readonly env?: Readonly<Record<string, string>>;
}

export async function isHealthy(member: ProcessMember): Promise<boolean> {
  const result = await member.call({ method: 'GET', path: '/readyz', timeoutMs: CHECK_MS });
  return result.kind === 'answer' && result.status === 200;
}

function every(scene: Scene, intervalMs: number, step: () => unknown): void {
  const timer = setInterval(step, intervalMs);
  scene.cleanups.push(() => clearInterval(timer));
}

/** Returns a function that gives the next healthy member. */
function rotation(scene: Scene, members: readonly ProcessMember[]): () => ProcessMember | undefined {
  const healthy = new Set(members);
  for (const member of members) {
    every(scene, CHECK_MS, async () => ((await isHealthy(member)) ? healthy.add(member) : healthy.delete(member)));
  }
  let turn = 0;
  return () => [...healthy][turn++ % healthy.size];
}

async function forward(scene: Scene, host: string, port: number, to: () => ProcessMember | undefined): Promise<void> {
  const server = createServer({ noDelay: true }, (near) => {
    const member = to();
    if (member === undefined) {
      near.destroy();
      return;
    }
    const far = connect({ host: '127.0.0.1', port: Number(member.address.split(':')[1]), noDelay: true });
    near.on('error', () => far.destroy());
    far.on('error', () => near.destroy());
    near.pipe(far).pipe(near);
    scene.cleanups.push(() => [near.destroy(), far.destroy()]);
  });
  scene.cleanups.push(() => server.close());
  await once(server.listen(port, host), 'listening');
}

export async function startBalancer(scene: Scene, members: readonly ProcessMember[]): Promise<Front> {
  const [port = 0] = await freePorts(1);
  await forward(scene, '127.0.0.1', port, rotation(scene, members));
  return { addresses: [`127.0.0.1:${port}`] };
}

export async function startHaproxy(scene: Scene, members: readonly ProcessMember[]): Promise<Front> {
  const [port = 0] = await freePorts(1);
  const config = `global
  maxconn 200
listen quorate
  bind 127.0.0.1:${port}
  mode tcp
  balance roundrobin
  timeout connect 1s
  timeout client 1h
  timeout server 1h
  option redispatch 1
  option httpchk GET /readyz
  default-server check inter ${CHECK_MS} fall 1 rise 1
${members.map(({ name, address }) => `  server ${name} ${address}\n`).join('')}`;
  writeFileSync(scene.file('haproxy.cfg'), config);
  const address = `127.0.0.1:${port}`;
  await scene.start('haproxy', ['haproxy', '-db', '-f', 'haproxy.cfg'], { address }).waitReady();
  return { addresses: [address] };
}

/** A name cannot change its port, so each member gets the same port on a loopback address of its own. */
export async function startChangingName(scene: Scene, members: readonly ProcessMember[]): Promise<Front> {
  const [port = 0] = await freePorts(1);
  const hostOf = (member: ProcessMember): string => `127.0.0.${members.indexOf(member) + 1}`;
  await Promise.all(members.map((member) => forward(scene, hostOf(member), port, () => member)));
  const next = rotation(scene, members);
  const hosts = scene.file('hosts.json');
  const change = (): void => {
    const member = next();
    replaceFile(hosts, JSON.stringify({ [HOST_NAME]: member === undefined ? [] : [hostOf(member)] }));
  };
  change();
  every(scene, NAME_CHANGE_MS, change);
  const resolver = `--import=${new URL('../deploy/place-network.js', import.meta.url).href}`;
  const env = { NODE_OPTIONS: resolver, PLACE_ADDRESS: '127.0.0.1', PLACE_HOSTS: hosts };
  return { addresses: [`${HOST_NAME}:${port}`], env };
}

/** Stages without a server: three processes call open(), and one of them is the program. */
import assert from 'node:assert/strict';
import { freePorts, type ProcessMember, waitUntil } from '@quorate/testkit';
import { order, type Scene, type Stage } from './scene.js';

const ready = (member: ProcessMember): Promise<void> => order(member, 'ready');

export async function startEmbedded(scene: Scene): Promise<Stage> {
  const { way, role } = scene.cell;
  if (scene.isSecure) await scene.issueCertificates();
  const cluster = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const members = cluster.map((listen, index) => {
    const name = `node${index + 1}`;
    const security = scene.isSecure && { tls: scene.tlsOf(name), auth: { rootPassword: 'the password of root' } };
    return scene.startProgram(name, { way, open: { dir: scene.file(name), cluster, peer: { listen }, ...security } });
  });
  await Promise.all(members.map(ready));
  const [failing, other] = members as [ProcessMember, ProcessMember];
  const victim = async (): Promise<ProcessMember> => {
    // A follower depends on its leader, and only a leader depends on a follower.
    await waitUntil(() => order(role === 'leader' ? failing : other, 'lead'), `the victim is a ${role}`);
    return failing;
  };
  return { members, program: way === 'embedded-self' ? failing : other, victim, ready };
}

export async function startShared(scene: Scene): Promise<Stage> {
  const { way, role } = scene.cell;
  const start = async (name: string): Promise<ProcessMember> => {
    const member = scene.startProgram(name, { way, open: { dir: scene.file('data'), shared: true } });
    await ready(member);
    return member;
  };
  const host = await start('host');
  const [guest, program] = await Promise.all([start('guest'), start('program')]);
  const victim = async (): Promise<ProcessMember> => {
    assert.ok(await order(host, 'isHost'));
    return role === 'leader' ? host : guest;
  };
  return { members: [host, guest, program], program, victim, ready };
}

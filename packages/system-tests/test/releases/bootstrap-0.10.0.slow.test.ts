/**
 * A first leader of release 0.10.0 records only its own data directory, and later ones also record those of their
 * voters. Members of both kinds must accept both records.
 */
import assert from 'node:assert/strict';
import path from 'node:path';
import { test } from 'node:test';
import { Client } from '@quorate/client';
import { freePorts, ProcessCluster, ProcessMember, SHORT_LIVED_NODE, STEADY_ENV } from '@quorate/testkit';
import { flipBitOf } from '@quorate/testkit/common/damage';
import { STEADY_ELECTION_MS } from '@quorate/testkit/common/waiting';
import { Programs, type Release } from '../processes/programs.js';

const VALUE = 'a value that is easy to find';

function serveFlags(member: ProcessMember, all: readonly ProcessMember[]): string[] {
  const addresses = all.slice(0, 3).map(({ address }) => address);
  return [
    'serve',
    `--listen=${member.address}`,
    `--peer-listen=${member.peerAddress}`,
    `--join=${addresses.join()}`,
    '--bootstrap-expect=3',
  ];
}

function etcdFlags(member: ProcessMember, all: readonly ProcessMember[]): string[] {
  const isAdded = all.indexOf(member) >= 3;
  const listed = isAdded ? all : all.slice(0, 3);
  return [
    `--listen-client-urls=http://${member.address}`,
    `--advertise-client-urls=http://${member.address}`,
    `--listen-peer-urls=http://${member.peerAddress}`,
    `--initial-advertise-peer-urls=http://${member.peerAddress}`,
    `--initial-cluster=${listed.map(({ name, peerAddress }) => `${name}=http://${peerAddress}`).join()}`,
    `--initial-cluster-state=${isAdded ? 'existing' : 'new'}`,
    `--election-timeout=${STEADY_ELECTION_MS}`,
    '--strict-reconfig-check=false',
  ];
}

for (const [program, from, to] of [
  ['quorate', '0.10.0', 'present'],
  ['quorate-etcd', '0.10.0', 'present'],
  ['quorate-etcd', 'present', '0.10.0'],
] as const) {
  test(`${program}: a cluster keeps working after its members switch releases one by one (${from} to ${to})`, async (t) => {
    const isEtcd = program === 'quorate-etcd';
    const programs = new Programs();
    const cluster = await ProcessCluster.create({ size: 0, command: () => [] });
    const ports = await freePorts(8);
    const all = [0, 1, 2, 3].map(
      (at) =>
        new ProcessMember({
          name: `node${at}`,
          address: `127.0.0.1:${ports[at]}`,
          peerAddress: `127.0.0.1:${ports[at + 4]}`,
          dataDirectory: path.join(cluster.folder, `node${at}`),
          command: SHORT_LIVED_NODE,
          workingFolder: cluster.folder,
          env: isEtcd ? {} : STEADY_ENV,
        }),
    );
    cluster.members.push(...all);
    const clients = new Map(all.map((member) => [member, new Client({ endpoints: [member.address] })]));
    t.after(async () => {
      await Promise.all([...clients.values()].map((client) => client.close()));
      await Promise.all(all.map((member) => member.kill()));
      await cluster.stop();
      programs.remove();
    });
    const [first, second, third, added] = all as [ProcessMember, ProcessMember, ProcessMember, ProcessMember];
    const initial = [first, second, third];
    const clientOf = (member: ProcessMember): Client => clients.get(member) as Client;

    /** Starts the members, and waits until each accepts a write, which only a voter does. */
    async function start(release: Release, ...members: ProcessMember[]): Promise<void> {
      const file = path.join(path.dirname(programs.programOf(release)), `${program}.js`);
      for (const member of members) {
        const flags = (isEtcd ? etcdFlags : serveFlags)(member, all);
        member.start(file, ...flags, `--name=${member.name}`, `--data-dir=${member.dataDirectory}`);
      }
      for (const member of members) {
        await member.waitReady();
        await cluster.waitFor(() => clientOf(member).kv.put(member.name, release), `${member.name} accepts a write`);
      }
    }

    await start(from, ...initial);
    await clientOf(first).kv.put('kept', VALUE);
    for (const member of initial) {
      await member.kill('SIGTERM');
      await start(to, member);
    }

    await Promise.all(initial.map((member) => member.kill()));
    await start(to, ...initial);

    if (isEtcd) {
      await cluster.waitFor(() => clientOf(first).cluster.add([`http://${added.peerAddress}`]), 'a member is added');
    }
    await start(to, added);

    await second.kill();
    flipBitOf(VALUE, second.dataDirectory, 'wal');
    await start(to, second);
    await second.waitLog(/repair-set-aside/);

    for (const member of all) assert.equal(String((await clientOf(member).kv.get('kept'))?.value), VALUE);
    const { members } = await clientOf(second).cluster.members();
    assert.deepEqual(
      members.map(({ name }) => name).toSorted(),
      all.map(({ name }) => name),
    );
  });
}

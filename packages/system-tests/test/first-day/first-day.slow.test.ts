/** Starts three machines with the commands of the help and the manual, and then with one mistake at a time. */
import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { shareOf, waitUntil } from '@quorate/testkit';
import { quorate } from '@quorate/testkit/servers/command-line';
import { Page } from '../common/example-cluster.js';
import { Machines, type Started, WITHOUT_MACHINES } from './machines.js';
import { MISTAKES } from './mistakes.js';

const NAMES = ['node1', 'node2', 'node3'];
const NUMBERS = [1, 2, 3];
const READY = /"msg":"ready"/;
const LOG_IN = '. ./secrets.env; export QUORATE_USER=root:$QUORATE_ROOT_PASSWORD';
const deploying = new Page('deploying');

/** The manual's command, with the name and the addresses of machine `n`. */
function manualsCommand(n: number): string {
  const command = deploying.commands('Three members', 2).trim();
  return command.replace('node1', `node${n}`).replaceAll('listen 10.0.0.1', `listen 10.0.0.${n}`);
}

const listeningOnName = (at: number): string => manualsCommand(at + 1).replaceAll('listen 10.0.0.', 'listen node');

/** Returns machines that each have a copy of the manual's secrets. */
async function machinesWithSecrets(t: TestContext): Promise<Machines> {
  const machines = await Machines.create(t, NAMES);
  await machines.run(0, deploying.commands('Three members', 1));
  for (const name of NAMES.slice(1)) await machines.run(0, `cp secrets.env ../${name}`);
  return machines;
}

async function helpsCommands(): Promise<readonly string[]> {
  return (await quorate(['serve', '--help'])).out.match(/(?<=^ +)quorate serve --name .*/gm) ?? [];
}

function until(members: readonly Started[], what: string, isMet: () => boolean | Promise<boolean>): Promise<unknown> {
  return waitUntil(isMet, what, { timeoutMs: 60_000, evidence: () => members.map(({ output }) => output).join('\n') });
}

async function expectOneCluster(
  machines: Machines,
  members: readonly Started[],
  port = 2379,
  logIn = LOG_IN,
): Promise<void> {
  await until(members, 'all members are ready', () => members.every(({ output }) => READY.test(output)));
  await until(members, 'the status shows three healthy voters', async () => {
    const status = await machines.run(1, `${logIn}; quorate status --strict --endpoint 10.0.0.1:${port}`);
    return status.match(/^\S+ +\S+ .* (?:leader|follower) /gm)?.length === 3;
  });
  const script = `${logIn}; quorate put day first --endpoint 10.0.0.2:${port}; quorate get day --endpoint 10.0.0.3:${port}`;
  assert.match(await machines.run(0, script), /first/);
}

/** Returns the ids of the clusters that accept a write. */
async function writableClusters(machines: Machines, members: readonly Started[]): Promise<ReadonlySet<string>> {
  const ids = members.map(async ({ exitCode }, at) => {
    if (exitCode !== undefined) return [];
    const request = String.raw`POST /v3/kv/put HTTP/1.0\r\nAuthorization: Basic %s\r\nContent-Length: 14\r\n\r\n{"key":"YQ=="}`;
    const send = `printf '${request}' "$(printf %s "$QUORATE_USER" | base64 -w 0)"`;
    const put = `${LOG_IN}; exec 3<>/dev/tcp/10.0.0.${at + 1}/2379; ${send} >&3; timeout 2 cat <&3`;
    return /"cluster_id":"(\d+)"/.exec(await machines.run(at, put).catch(() => ''))?.[1] ?? [];
  });
  return new Set((await Promise.all(ids)).flat());
}

describe('first-time setup', { skip: WITHOUT_MACHINES, concurrency: 3 }, () => {
  it('the commands in the help text and the manual start a single member', async (t) => {
    const machines = await Machines.create(t, NAMES);
    for (const [at, command = ''] of [(await helpsCommands())[0], deploying.commands('A single member')].entries()) {
      const member = machines.start(at, command);
      await until([member], 'the member is ready', () => READY.test(member.output));
      assert.match(await machines.run(at, 'quorate put day first; quorate get day'), /first/);
    }
  });

  it('the commands in the help text create a cluster', async (t) => {
    const names = ['a', 'b', 'c'];
    const machines = await Machines.create(t, names);
    await machines.run(
      0,
      'quorate certificates a b c --host a --host b --host c --host 10.0.0.1 --host 10.0.0.2 --host 10.0.0.3',
    );
    await machines.run(0, 'cp -R certificates ../b; cp -R certificates ../c');
    const [, command = ''] = await helpsCommands();
    const members = names.map((name, at) => machines.start(at, command.replace(/\ba\b(?=.*--join)/g, name)));
    await expectOneCluster(machines, members, 8888, 'export QUORATE_TLS_DIR=certificates');
  });

  it('the commands in the manual create a cluster that only its users can read', async (t) => {
    const machines = await machinesWithSecrets(t);
    const members = NUMBERS.map((n) => machines.start(n - 1, manualsCommand(n)));
    await expectOneCluster(machines, members);
    assert.match(await machines.run(1, deploying.commands('Three members', 3)), /leader/);
    await assert.rejects(machines.run(1, 'quorate get day --endpoint 10.0.0.1:2379'), /user/);
    await until(
      members,
      'one cluster takes writes',
      async () => (await writableClusters(machines, members)).size === 1,
    );
  });

  it('the correct flags are suggested when members accidentally listen on a loopback address', async (t) => {
    const machines = await machinesWithSecrets(t);
    const wrong = NAMES.map((_, at) => machines.start(at, listeningOnName(at)));
    const repeats = /"bound":\["127\.0\.1\.1:2379"\](?:[^]*?"warn".*waiting for 3 members){2}/;
    await until(wrong, 'each warns twice', () => wrong.every(({ output }) => repeats.test(output)));
    for (const { pid } of wrong) process.kill(-pid);
    await until(wrong, 'all have stopped', () => wrong.every(({ exitCode }) => exitCode !== undefined));
    const members = wrong.map(({ output }, at) =>
      machines.start(at, `${listeningOnName(at)} ${output.match(/(?<=hosts\): give )[^"]+/g)?.join(' ')}`),
    );
    await expectOneCluster(machines, members);
  });

  for (const [name, { typed, before, says, isOpen, at = NUMBERS }] of shareOf(Object.entries(MISTAKES))) {
    it(`${says === undefined ? 'the members form one cluster' : 'a configuration mistake is reported'}: ${name}`, async (t) => {
      const machines = await machinesWithSecrets(t);
      for (const n of NUMBERS) await machines.run(n - 1, before?.(n) ?? '');
      const members = NUMBERS.map((n) => machines.start(n - 1, typed(manualsCommand(n), n)));
      if (says === undefined) return await expectOneCluster(machines, members, 2379, isOpen ? ':' : LOG_IN);
      await until(members, `machines ${at.join()} say ${says}`, () =>
        at.every((n) => says.test(members[n - 1]?.output ?? '')),
      );
      await until(members, 'no member waits in silence', () =>
        members.every(
          ({ output, exitCode }) =>
            exitCode !== undefined || READY.test(output) || says.test(output) || output.includes('"advice"'),
        ),
      );
      assert.ok((await writableClusters(machines, members)).size <= 1, 'two stores take writes');
    });
  }
});

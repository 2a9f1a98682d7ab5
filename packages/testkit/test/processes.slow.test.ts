/** The test harness itself, with a small HTTP server in place of a member. */
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, describe, it } from 'node:test';
import { promisify } from 'node:util';
import {
  ConditionTimeout,
  EtcdServers,
  freePorts,
  ProcessCluster,
  ProcessMember,
  waitUntil,
} from '../src/processes/index.js';

const STAND_IN = `
  const [address] = process.argv.slice(1);
  require('node:http')
    .createServer((request, response) => response.end('here'))
    .listen(Number(address.split(':')[1]), '127.0.0.1', () => console.log('listening'));
`;

const folder = mkdtempSync(path.join(tmpdir(), 'quorate-harness-'));
const members: ProcessMember[] = [];

async function standIn(script: string): Promise<ProcessMember> {
  const [port = 0, peerPort = 0] = await freePorts(2);
  const address = `127.0.0.1:${port}`;
  const member = new ProcessMember({
    name: 'stand-in',
    address,
    peerAddress: `127.0.0.1:${peerPort}`,
    dataDirectory: path.join(folder, String(port)),
    command: [process.execPath, '-e', script, address],
    workingFolder: folder,
  });
  members.push(member);
  return member;
}

describe('ProcessMember', () => {
  after(async () => {
    await Promise.all(members.map((member) => member.kill('SIGKILL')));
    rmSync(folder, { recursive: true, force: true });
  });

  it("a member's log output is preserved when the member is killed and restarted", async () => {
    const member = await standIn(STAND_IN);
    member.start();
    await member.waitReady();
    await member.waitLog(/listening/);
    assert.throws(() => member.start(), /running already/);
    assert.deepEqual(await member.kill('SIGKILL'), { code: null, signal: 'SIGKILL' });
    assert.equal(member.isRunning, false);
    const since = member.logPosition;
    member.start();
    await member.waitLog(/listening/, since);
    assert.deepEqual(await member.kill('SIGTERM'), { code: null, signal: 'SIGTERM' });
  });

  it('a paused member answers pending requests only after it is resumed', async () => {
    const member = await standIn(STAND_IN);
    member.start();
    await member.waitReady();
    member.pause();
    assert.equal(member.isRunning, true);
    assert.equal(member.isUp, false);
    const impatient = await member.call({ method: 'GET', path: '/', timeoutMs: 1_000 });
    assert.equal(impatient.kind, 'lost');
    const patient = member.call({ method: 'GET', path: '/' });
    member.resume();
    assert.deepEqual(await patient, { kind: 'answer', status: 200, body: 'here' });
  });

  it('call() returns "refused" when the process is not running', async () => {
    const member = await standIn(STAND_IN);
    assert.equal((await member.call({ method: 'GET', path: '/' })).kind, 'refused');
  });

  it('an exit during startup is reported immediately, together with the last log lines', async () => {
    const member = await standIn(`console.error('no luck today'); process.exit(3);`);
    member.start();
    await assert.rejects(member.waitReady(), /ended before it was ready[^]*no luck today[^]*exit code 3/);
    assert.deepEqual(await member.exited, { code: 3, signal: null });
  });
});

describe('waiting for a condition', () => {
  it('the timeout error includes the condition, diagnostics and the last failure', async () => {
    const vain = waitUntil(() => Promise.reject(new Error('not there')), 'the impossible', {
      timeoutMs: 20,
      evidence: () => 'what the members said',
    });
    await assert.rejects(vain, (error) => {
      assert.ok(error instanceof ConditionTimeout);
      assert.match(error.message, /the impossible\nwhat the members said/);
      assert.match(String(error.cause), /not there/);
      return true;
    });
  });
});

describe('test clusters', () => {
  it('a failed start leaves no files or processes behind', async () => {
    const cluster = await ProcessCluster.create({ size: 2, command: () => [process.execPath, '-e', ''] });
    assert.equal(existsSync(path.join(cluster.folder, 'node1.env')), true);
    for (const member of cluster.members) member.start();
    await assert.rejects(cluster.waitReady(), /ended before it was ready/);
    await cluster.stop();
    assert.equal(existsSync(cluster.folder), false);
  });

  it('each member is assigned unused ports', async () => {
    const ports = [...(await freePorts(20)), ...(await freePorts(20))];
    assert.equal(new Set(ports).size, 40);
    // Simulate another test process that looks for free ports at the same time, starting from the same port.
    const module = new URL('../src/processes/free-ports.js', import.meta.url).href;
    const script =
      `Object.defineProperty(process, 'pid', { value: ${process.pid} });` +
      `const { freePorts } = await import(${JSON.stringify(module)}); console.log(JSON.stringify(await freePorts(80)));`;
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', script]);
    const others = JSON.parse(stdout) as number[];
    assert.equal(new Set([...ports, ...others]).size, 120);
  });
});

const ETCD_STAND_IN = `
  const words = process.argv.slice(1);
  const url = words.find((word) => word.startsWith('--listen-client-urls=')).split('=')[1];
  require('node:http')
    .createServer((request, response) => response.end(words.slice(-2).join(' ')))
    .listen(Number(new URL(url).port), '127.0.0.1');
`;

it('EtcdServers passes flags to its members and can kill, restart and signal each member', async () => {
  const servers = await EtcdServers.start({
    command: [process.execPath, '-e', ETCD_STAND_IN, '--'],
    flags: ['--quota-backend-bytes', '1000'],
  });
  try {
    const ask = async (): Promise<string> => (await fetch(`http://${servers.endpoints[0]}/`)).text();
    assert.equal(await ask(), '--quota-backend-bytes 1000');
    await servers.kill(0);
    await assert.rejects(ask());
    servers.run(0);
    assert.ok(await waitUntil(() => ask().catch(() => undefined), 'the member answers again'));
    servers.signal(0, 'SIGTERM');
    assert.equal((await servers.member(0).exited).signal, 'SIGTERM');
  } finally {
    await servers.stop();
  }
});

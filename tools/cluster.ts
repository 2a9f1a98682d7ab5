/**
 * Implements `npm start` and `make cluster`, which run one local member per env file until Ctrl-C is pressed.
 *
 * Each line of output begins with the member's name. If a member dies, the others go on, and this program prints the
 * command that starts the member again. Each member has its own process group, so Ctrl-C reaches only this program. The
 * program then stops the members gracefully.
 */
import { type ChildProcess, spawn } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { request as httpRequest } from 'node:http';
import { request as httpsRequest } from 'node:https';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';
import { parseEnv } from 'node:util';

const ROOT = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..');
const QUORATE = 'packages/server/dist/programs/quorate.js';
const ENV_FILES = process.argv.length > 2 ? process.argv.slice(2) : ['.env1', '.env2', '.env3'];
/**
 * Windows has no signal that asks a process to stop. There the members stay in this console, and get its Ctrl-C
 * themselves.
 */
const IS_WINDOWS = process.platform === 'win32';
/**
 * Milliseconds in which a second signal is ignored. One Ctrl-C arrives twice: from the terminal, and forwarded by npm.
 */
const ECHO_MS = 500;
/** Milliseconds to wait for a graceful stop before killing the members. */
const STOP_TIMEOUT_MS = 10_000;
const POLL_MS = 100;
/** Milliseconds to wait for a leader. If none is elected, the members' logs show why. */
const START_TIMEOUT_MS = 30_000;
const COLOURS: readonly number[] = [36, 33, 35, 32, 34, 31];

/** Aborted by Ctrl-C. */
const stopping = new AbortController();

interface Running {
  readonly name: string;
  readonly address: string;
  readonly envFile: string;
  readonly process: ChildProcess;
  isUp: boolean;
}

interface Status {
  readonly id: number;
  readonly name: string;
  readonly role: string;
  readonly leaderId: number;
  readonly members: readonly { readonly id: number; readonly name: string; readonly voter: boolean }[];
}

const isColoured = process.stdout.isTTY && process.env['NO_COLOR'] === undefined;

function paint(colour: number, text: string): string {
  return isColoured ? `\u001b[${colour}m${text}\u001b[0m` : text;
}

function say(text: string): void {
  process.stdout.write(`${text}\n`);
}

function start(envFile: string, index: number): Running {
  const settings = parseEnv(readFileSync(path.join(ROOT, envFile), 'utf8'));
  const name = settings['SERVICE_RAFT_NODE_ID'] ?? envFile;

  // The first member's file lets it start alone. Here it must wait for the others, because they may have data.
  const others = settings['QUORATE_JOIN_ALSO'];
  const flags = ['--env-file', envFile, '--log-format', 'text', ...(others === undefined ? [] : ['--join', others])];
  const child = spawn(process.execPath, [QUORATE, 'serve', ...flags], {
    cwd: ROOT,
    detached: !IS_WINDOWS,
    stdio: ['ignore', 'pipe', 'pipe'],
  });

  const prefix = paint(COLOURS[index % COLOURS.length] ?? 37, `${name} |`);
  for (const stream of [child.stdout, child.stderr]) {
    createInterface({ input: stream }).on('line', (line) => say(`${prefix} ${line}`));
  }

  const running: Running = { name, address: settings['SERVER_ADDRESS'] ?? '', envFile, process: child, isUp: true };
  child.on('exit', (code, signal) => {
    running.isUp = false;
    if (stopping.signal.aborted) return;
    say(`${prefix} ${paint(31, `ended (${signal ?? `exit code ${code}`})`)}; the others go on.`);
    say(`${prefix} bring it back from another terminal: node ${QUORATE} serve --env-file ${envFile}`);
    if (members.every((member) => !member.isUp)) process.exit(1);
  });
  return running;
}

/**
 * The directory with the certificates that `quorate certificates` has created. If no directory is set, the members run
 * without TLS.
 */
const tlsDir = process.env['QUORATE_TLS_DIR'];

function statusOf(member: Running): Promise<Status | undefined> {
  const read = (name: string): Buffer => readFileSync(path.join(tlsDir ?? '', name));
  const url = new URL(`${tlsDir === undefined ? 'http' : 'https'}://${member.address}/cluster/status`);
  const secured = tlsDir === undefined ? {} : { ca: read('ca.crt'), cert: read('client.crt'), key: read('client.key') };
  return new Promise((resolve) => {
    const ask = tlsDir === undefined ? httpRequest : httpsRequest;
    const request = ask(url, { agent: false, ...secured }, (response) => {
      let text = '';
      response.on('data', (chunk: Buffer) => (text += chunk.toString()));
      response.on('end', () => resolve(response.statusCode === 200 ? (JSON.parse(text) as Status) : undefined));
    });
    request.on('error', () => resolve(undefined));
    request.end();
  });
}

/** Returns the leader's name if all running members are voters and agree on the leader; otherwise undefined. */
async function settledLeader(): Promise<string | undefined> {
  const up = members.filter((member) => member.isUp);
  const statuses = await Promise.all(up.map(statusOf));
  const [first] = statuses;
  if (first === undefined || first.leaderId === 0) return undefined;
  for (const status of statuses) {
    if (status?.leaderId !== first.leaderId || status.role === 'learner') return undefined;
  }
  return first.members.find((member) => member.id === first.leaderId)?.name;
}

async function announce(): Promise<void> {
  const deadline = Date.now() + START_TIMEOUT_MS;
  while (!stopping.signal.aborted) {
    const leader = await settledLeader();
    if (leader !== undefined) {
      say(`starting the members ... ${((performance.now() - startMs) / 1000).toFixed(1)} s`);
      say(greeting(leader));
      return;
    }
    if (Date.now() > deadline) {
      say(`no leader after ${START_TIMEOUT_MS / 1000} s: see what the members say above`);
      return;
    }
    await new Promise((resolve) => setTimeout(resolve, POLL_MS));
  }
}

function greeting(leader: string): string {
  const addresses = members.map((member) => member.address);
  const [first = '', second = first] = addresses;
  const files =
    tlsDir === undefined ? '' : ` --cacert ${tlsDir}/ca.crt --cert ${tlsDir}/client.crt --key ${tlsDir}/client.key`;
  const curl = `curl${files}`;
  const scheme = tlsDir === undefined ? 'http' : 'https';

  return [
    '',
    `${paint(1, `The cluster is up: ${members.length} members, ${leader} leads.`)} Any member takes any call:`,
    '',
    `  ${curl} -X POST ${scheme}://${first}/key -d '{"key":"a","value":"b"}'`,
    `  ${curl} ${scheme}://${second}/key/a`,
    `  ${curl} -X DELETE ${scheme}://${second}/key/a`,
    '',
    `  node ${QUORATE} status --endpoint ${first}`,
    `  ${curl} ${scheme}://${first}/metrics`,
    '',
    `The web page: ${scheme}://${first}/ui/`,
    '',
    `Kill one (${IS_WINDOWS ? 'taskkill /f /pid' : 'kill -9'} ${members[0]?.process.pid ?? ''} is ${members[0]?.name ?? ''}) and go on; the command that brings it back then appears here.`,
    'Ctrl-C stops all of them.',
    '',
  ].join('\n');
}

function onStopSignal(listener: () => void): void {
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, listener);
}

async function stop(): Promise<void> {
  if (stopping.signal.aborted) return;
  stopping.abort();
  const up = members.filter((member) => member.isUp);
  const ended = up.map((member) => new Promise((resolve) => member.process.once('exit', resolve)));
  if (!IS_WINDOWS) for (const member of up) member.process.kill('SIGTERM');
  const kill = (): void => {
    for (const member of up) member.process.kill('SIGKILL');
  };
  setTimeout(kill, STOP_TIMEOUT_MS);
  setTimeout(() => onStopSignal(kill), ECHO_MS);
  await Promise.all(ended);
  say('all members have stopped');
  process.exit(0);
}

const startMs = performance.now();
const members = ENV_FILES.map(start);
onStopSignal(() => void stop());
await announce();

/**
 * Lets commands find a running `quorate dev`, which notes its address in its temporary directory.
 *
 * Commands do not simply try etcd's port after the default endpoint, because a write must never reach an etcd that happens to run there.
 */
import { lstatSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseAddress } from '../config/address.js';

export const DEV_DIRECTORY_PREFIX = 'quorate-dev-';
const FILE = 'dev.json';
const CONNECT_TIMEOUT_MS = 1_000;

interface Note {
  readonly address: string;
  readonly pid: number;
  readonly startedMs: number;
}

export function noteDevAddress(dir: string, address: string): void {
  const note: Note = { address, pid: process.pid, startedMs: Date.now() };
  writeFileSync(path.join(dir, FILE), JSON.stringify(note));
}

/** Resolves with the address of this user's newest `quorate dev`, unless something listens at `usual`. */
export async function devInPlaceOf(usual: string): Promise<string | undefined> {
  const [newest] = runningDevs().toSorted((left, right) => right.startedMs - left.startedMs);
  return newest === undefined || newest.address === usual || !(await refuses(usual)) ? undefined : newest.address;
}

function runningDevs(): readonly Note[] {
  try {
    const names = readdirSync(tmpdir()).filter((name) => name.startsWith(DEV_DIRECTORY_PREFIX));
    return names.flatMap((name) => noteIn(path.join(tmpdir(), name)) ?? []);
  } catch {
    return [];
  }
}

function noteIn(dir: string): Note | undefined {
  try {
    // Another user's directory could send this user's keys anywhere.
    if (process.getuid !== undefined && lstatSync(dir).uid !== process.getuid()) return undefined;
    const note = JSON.parse(readFileSync(path.join(dir, FILE), 'utf8')) as Note;
    // Signal 0 throws if the process was killed and has left its directory behind.
    process.kill(note.pid, 0);
    return note;
  } catch {
    return undefined;
  }
}

function refuses(address: string): Promise<boolean> {
  const { host = '', port = 0 } = parseAddress(address) ?? {};
  const socket = connect({ host, port, timeout: CONNECT_TIMEOUT_MS });
  return new Promise<boolean>((resolve) => {
    socket.once('connect', () => resolve(false));
    socket.once('timeout', () => resolve(false));
    socket.once('error', () => resolve(true));
  }).finally(() => socket.destroy());
}

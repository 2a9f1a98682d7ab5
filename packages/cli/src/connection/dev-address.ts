/**
 * Lets commands find a running `quorate dev`, which writes an address file into its temporary directory.
 *
 * Commands do not simply try etcd's port after the default endpoint, because a write must never reach an etcd that happens to run there.
 * Once anything listens at the default endpoint, the address file is deleted: a write meant for a stopped member must fail, not go to dev.
 */
import { lstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseAddress } from '@quorate/server/config';
import { DEFAULT_ENDPOINT } from './endpoints.js';

export const DEV_DIRECTORY_PREFIX = 'quorate-dev-';
/**
 * File whose kernel lock shows that `quorate dev` runs. A killed dev leaves its address file behind, and other programs may reuse its
 * process id and its port.
 */
export const DEV_LOCK = 'dev.held';
const FILE = 'dev.json';
const CONNECT_TIMEOUT_MS = 1_000;

interface Note {
  readonly address: string;
  readonly startedMs: number;
}

export function noteDevAddress(dir: string, address: string): void {
  const note: Note = { address, startedMs: Date.now() };
  writeFileSync(path.join(dir, FILE), JSON.stringify(note));
}

/** Resolves with the address of this user's newest `quorate dev`, unless something listens at the default endpoint. */
export async function devAddress(): Promise<string | undefined> {
  const notes = ownNotes().toSorted((left, right) => right.startedMs - left.startedMs);
  if (notes.length === 0) return undefined;
  if (!(await isDefaultVacant())) {
    for (const { dir } of notes) rmSync(path.join(dir, FILE), { force: true });
    return undefined;
  }
  const { isHeldByKernel } = await import('@quorate/io/node');
  for (const { dir, address } of notes) if (await isHeldByKernel(dir, DEV_LOCK)) return address;
  return undefined;
}

function ownNotes(): readonly (Note & { readonly dir: string })[] {
  try {
    const names = readdirSync(tmpdir()).filter((name) => name.startsWith(DEV_DIRECTORY_PREFIX));
    return names.flatMap((name) => noteIn(path.join(tmpdir(), name)) ?? []);
  } catch {
    return [];
  }
}

function noteIn(dir: string): (Note & { readonly dir: string }) | undefined {
  try {
    // Ignore other users' directories: a forged address could send this user's keys anywhere.
    if (process.getuid !== undefined && lstatSync(dir).uid !== process.getuid()) return undefined;
    return { ...(JSON.parse(readFileSync(path.join(dir, FILE), 'utf8')) as Note), dir };
  } catch {
    return undefined;
  }
}

export function isDefaultVacant(): Promise<boolean> {
  const { host = '', port = 0 } = parseAddress(DEFAULT_ENDPOINT) ?? {};
  return isVacant(host, port);
}

/** Whether no address of the host accepts a connection at this port. */
export function isVacant(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port, autoSelectFamily: true, timeout: CONNECT_TIMEOUT_MS });
  return new Promise<boolean>((resolve) => {
    socket.once('connect', () => resolve(false));
    socket.once('timeout', () => resolve(false));
    socket.once('error', () => resolve(true));
  }).finally(() => socket.destroy());
}

/**
 * Lets commands find a running `quorate dev`, which writes an address file into its temporary directory.
 *
 * Commands do not simply try etcd's port after the default endpoint, because a write must never reach an etcd that
 * happens to run there. Once anything listens at the default endpoint, the address file is deleted: a write meant for a
 * stopped member must fail, not go to dev.
 */
import { lstatSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { parseAddress } from '@quorate/server/config';
import { DEFAULT_ENDPOINT } from './endpoints.js';

export const DEV_DIRECTORY_PREFIX = 'quorate-dev-';
/**
 * File whose kernel lock shows that `quorate dev` runs. A killed dev leaves its address file behind, and other programs
 * may reuse its process id and its port.
 */
export const DEV_LOCK = 'dev.held';
const ADDRESS_FILE = 'dev.json';
const CONNECT_TIMEOUT_MS = 1_000;

interface DevAddressFile {
  readonly address: string;
  readonly startedMs: number;
}

export function writeDevAddress(dir: string, address: string): void {
  const addressFile: DevAddressFile = { address, startedMs: Date.now() };
  writeFileSync(path.join(dir, ADDRESS_FILE), JSON.stringify(addressFile));
}

/** Resolves with the address of this user's newest `quorate dev`, unless something listens at the default endpoint. */
export async function devAddress(): Promise<string | undefined> {
  const addressFiles = readOwnAddressFiles().toSorted((left, right) => right.startedMs - left.startedMs);
  if (addressFiles.length === 0) return undefined;
  if (!(await isDefaultPortFree())) {
    for (const { dir } of addressFiles) rmSync(path.join(dir, ADDRESS_FILE), { force: true });
    return undefined;
  }
  const { isKernelLockHeld: isHeldByKernel } = await import('@quorate/io/node');
  for (const { dir, address } of addressFiles) if (await isHeldByKernel(dir, DEV_LOCK)) return address;
  return undefined;
}

function readOwnAddressFiles(): readonly (DevAddressFile & { readonly dir: string })[] {
  try {
    const names = readdirSync(tmpdir()).filter((name) => name.startsWith(DEV_DIRECTORY_PREFIX));
    return names.flatMap((name) => readAddressFile(path.join(tmpdir(), name)) ?? []);
  } catch {
    return [];
  }
}

function readAddressFile(dir: string): (DevAddressFile & { readonly dir: string }) | undefined {
  try {
    // Ignore other users' directories: a forged address could send this user's keys anywhere.
    if (process.getuid !== undefined && lstatSync(dir).uid !== process.getuid()) return undefined;
    return { ...(JSON.parse(readFileSync(path.join(dir, ADDRESS_FILE), 'utf8')) as DevAddressFile), dir };
  } catch {
    return undefined;
  }
}

export function isDefaultPortFree(): Promise<boolean> {
  const { host = '', port = 0 } = parseAddress(DEFAULT_ENDPOINT) ?? {};
  return isPortFree(host, port);
}

/** Whether no address of the host accepts a connection at this port. */
export function isPortFree(host: string, port: number): Promise<boolean> {
  const socket = connect({ host, port, autoSelectFamily: true, timeout: CONNECT_TIMEOUT_MS });
  return new Promise<boolean>((resolve) => {
    socket.once('connect', () => resolve(false));
    socket.once('timeout', () => resolve(false));
    socket.once('error', () => resolve(true));
  }).finally(() => socket.destroy());
}

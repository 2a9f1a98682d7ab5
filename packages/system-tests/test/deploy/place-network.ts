/**
 * Gives a process the network of a container or machine. Node.js loads this file before the program, so that the
 * program can keep the host names and listen addresses of the shipped files:
 *
 *     listening on all interfaces     listens on the place's loopback address
 *     connecting                      comes from that address, which members check against certificates
 *     resolving a name                reads the file of hosts, and never asks a name server
 */
import dns, { type LookupAddress } from 'node:dns';
import { readFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { isIP, Server, Socket } from 'node:net';

const { PLACE_ADDRESS: own = '', PLACE_HOSTS: hostsFile = '' } = process.env;
const ALL_INTERFACES: ReadonlySet<unknown> = new Set([undefined, '::', '0.0.0.0']);

interface Endpoint {
  host?: string;
  port?: number;
  localAddress?: string;
}

function notFound(name: string): Promise<never> {
  return Promise.reject(Object.assign(new Error(`getaddrinfo ENOTFOUND ${name}`), { code: 'ENOTFOUND' }));
}

async function resolve(name: string, options?: { readonly all?: boolean }): Promise<LookupAddress | LookupAddress[]> {
  const hosts = JSON.parse(readFileSync(hostsFile, 'utf8')) as Readonly<Record<string, readonly string[]>>;
  const addresses = isIP(name) === 0 ? (name === 'localhost' ? [own] : (hosts[name] ?? [])) : [name];
  const found = addresses.map((address) => ({ address, family: isIP(address) }));
  const any = found[Math.floor(Math.random() * found.length)] ?? (await notFound(name));
  return options?.all === true ? found : any;
}

function lookup(name: string, ...rest: unknown[]): void {
  const done = rest.pop() as (...result: unknown[]) => void;
  const [options] = rest as [{ readonly all?: boolean }?];
  void resolve(name, options).then(
    (found) => process.nextTick(done, null, ...(Array.isArray(found) ? [found] : [found.address, found.family])),
    (error: unknown) => process.nextTick(done, error),
  );
}

/** Lets `change` edit the options of each call that names a port. */
function beforeEach(prototype: object, method: string, change: (options: Endpoint) => void): void {
  const original = Reflect.get(prototype, method) as (...words: unknown[]) => unknown;
  Reflect.set(prototype, method, function changed(this: unknown, ...words: unknown[]): unknown {
    // net.connect() passes its arguments on as one array.
    const [options] = words.flat() as (Endpoint | undefined)[];
    if (options?.port !== undefined) change(options);
    return original.apply(this, words);
  });
}

Object.assign(dns, { lookup });
Object.assign(dns.promises, { lookup: resolve, reverse: notFound, lookupService: notFound });
syncBuiltinESMExports();
beforeEach(Server.prototype, 'listen', (options) => {
  if (ALL_INTERFACES.has(options.host)) options.host = own;
});
beforeEach(Socket.prototype, 'connect', (options) => {
  options.localAddress = own;
});

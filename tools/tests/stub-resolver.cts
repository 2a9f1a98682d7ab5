/**
 * Keeps the tests' made-up names and addresses from the name servers, which would answer late or differently on each
 * network. Whatever the hosts file lacks is not found, at once. environment.ts has Node.js load this file in each test
 * process and in its children. It is CommonJS, because `--import` would slow down the start of each precompiled member.
 */
import type * as Dns from 'node:dns';

const dns = require('node:dns') as typeof Dns;

/** The names and addresses that every system knows. Node.js answers for the empty name itself. */
const LOOPBACK: readonly unknown[] = ['localhost', '127.0.0.1', '', undefined, null];

/** Reads the hosts file each time, because a test may mount its own. */
function isLocal(host: string): boolean {
  if (LOOPBACK.includes(host)) return true;
  const { existsSync, readFileSync } = process.getBuiltinModule('node:fs');
  const hosts = existsSync('/etc/hosts') ? readFileSync('/etc/hosts', 'utf8').replaceAll(/#.*/g, '') : '';
  const known = ['localhost', process.getBuiltinModule('node:os').hostname(), ...hosts.split(/\s+/)];
  return known.some((name) => name.toLowerCase() === host.normalize('NFKC').toLowerCase());
}

function notFound(syscall: string, hostname: string): Error {
  return Object.assign(new Error(`${syscall} ENOTFOUND ${hostname}`), { code: 'ENOTFOUND', syscall, hostname });
}

/** Replaces both forms of one function of node:dns. `mayAsk` says which hosts still reach the real one. */
function stub(name: 'lookup' | 'lookupService' | 'reverse', syscall: string, mayAsk: (host: string) => boolean): void {
  const replace = (owner: object, fail: (error: Error, words: readonly unknown[]) => unknown): void => {
    // A proxy keeps the function's properties, which util.promisify() reads.
    const stubbed = new Proxy(Reflect.get(owner, name) as () => unknown, {
      apply: (real, self, words: [string]) =>
        mayAsk(words[0]) ? Reflect.apply(real, self, words) : fail(notFound(syscall, words[0]), words),
    });
    Reflect.set(owner, name, stubbed);
  };
  replace(dns, (error, words) => setImmediate(words.at(-1) as (error: Error) => void, error));
  replace(dns.promises, (error) => Promise.reject(error));
}

// Node.js returns an IP address as it is, without a lookup.
stub('lookup', 'getaddrinfo', (host) => isLocal(host) || process.getBuiltinModule('node:net').isIP(host) !== 0);
stub('lookupService', 'getnameinfo', isLocal);
stub('reverse', 'getHostByAddr', isLocal);

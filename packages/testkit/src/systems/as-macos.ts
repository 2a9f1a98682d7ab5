/**
 * Makes a Node.js on Linux take Quorate's branches for macOS: `NODE_OPTIONS=--import=URL`, with the URL of this file's
 * compiled form.
 *
 * The process reports macOS's name, sees neither /proc nor /dev/shm, and can listen at only one IPv4 loopback address.
 * O_EXLOCK and `ps -E` are translated for Linux. The kernel and the file system are still Linux's, so this shows
 * nothing about those of macOS.
 */
import childProcess from 'node:child_process';
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { Server } from 'node:net';

type Call = (...args: unknown[]) => unknown;

const O_EXLOCK = 0x20;
const ONLY_ON_LINUX = /^\/(?:proc|sys|dev\/shm|dev\/full)(?:\/|$)/;
/** Matches the stack frames that must see Linux: those of Node.js, and of the tools that choose a native binary. */
const NATIVE = /[( ]node:|node_modules\/(?:npm|typescript|rolldown|oxlint|@biomejs)/;

function wrap(owner: object, name: string, call: (original: Call, args: unknown[], self: unknown) => unknown): void {
  const original = Reflect.get(owner, name) as Call;
  Reflect.set(owner, name, new Proxy(original, { apply: (_, self, args) => call(original.bind(self), args, self) }));
}

function systemError(code: string): Error {
  return Object.assign(new Error(code), { code });
}

Object.defineProperty(process, 'platform', {
  get: () => (NATIVE.test(String(new Error('caller').stack).split('\n')[2] ?? '') ? 'linux' : 'darwin'),
});

for (const name of ['existsSync', 'openSync', 'readFileSync', 'readdirSync', 'readlinkSync', 'statSync']) {
  wrap(fs, name, (original, [file, ...rest]) =>
    original(typeof file === 'string' && ONLY_ON_LINUX.test(file) ? `/hidden${file}` : file, ...rest),
  );
}

wrap(fs, 'openSync', (original, [file, flags, mode]) => {
  const fd = original(file, flags, mode) as number;
  if (typeof flags !== 'number' || (flags & O_EXLOCK) === 0) return fd;
  // The lock belongs to the open file, so it outlasts the program that takes it.
  if (childProcess.spawnSync('/usr/bin/flock', ['--nonblock', '0'], { stdio: [fd, 'ignore', 'ignore'] }).status === 0) {
    return fd;
  }
  fs.closeSync(fd);
  throw systemError('EAGAIN');
});

// The watchdog of `quorate lock` is a shell that passes the option on to ps.
for (const [method, caller] of [
  ['spawnSync', '/bin/ps'],
  ['spawn', '/bin/sh'],
] as const) {
  wrap(childProcess, method, (original, [program, args, options]) =>
    original(program, program === caller ? (args as string[]).map((arg) => (arg === '-E' ? 'e' : arg)) : args, options),
  );
}

wrap(Server.prototype, 'listen', (original, args, server) => {
  const host = (args[0] as { host?: string } | undefined)?.host ?? args[1];
  if (typeof host !== 'string' || !host.startsWith('127.') || host === '127.0.0.1') return original(...args);
  process.nextTick(() => (server as Server).emit('error', systemError('EADDRNOTAVAIL')));
  return server;
});

syncBuiltinESMExports();

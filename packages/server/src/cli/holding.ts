/** `quorate lock` and `elect`: run a command while this process holds a lock or leads. They use the same queue as etcdctl. */
import { spawn } from 'node:child_process';
import { constants } from 'node:os';
import type { Lock } from '@quorate/client';
import { printable } from '../common/printable.js';
import type { ClientOptions } from './client-command.js';
import { CliFailure, type CliIo, EXIT } from './io.js';
import { onStopSignals } from './signals.js';
import { withStore } from './with-store.js';

/** Time that a command gets to end by itself after its lock was lost. */
const GRACE_MS = 5_000;

export interface HoldOptions extends ClientOptions {
  readonly ttl: number;
  readonly wait?: number;
}

/** Returns the exit code of the command. */
export async function lock(io: CliIo, name: string, command: readonly string[], options: HoldOptions): Promise<number> {
  return await withStore(io, options, async (store) => {
    const stopping = new AbortController();
    const remove = onStopSignals(['SIGINT', 'SIGTERM'], () => stopping.abort());
    try {
      const waiting = { ttlMs: options.ttl, ...(options.wait === undefined ? {} : { waitMs: options.wait }) };
      const held = await store.lock(name, { ...waiting, signal: stopping.signal });
      try {
        return await whileHeld(io, held, command, stopping.signal, options);
      } finally {
        await held.release();
      }
    } finally {
      remove();
    }
  });
}

export interface ElectOptions extends HoldOptions {
  readonly as?: string;
  readonly listen?: boolean;
}

/** Returns the exit code of the command. With `listen` it reports leaders until the program is stopped. */
export async function elect(
  io: CliIo,
  name: string,
  command: readonly string[],
  options: ElectOptions,
): Promise<number> {
  return await withStore(io, options, async (store) => {
    if (options.listen === true) {
      for await (const leader of store.leader(name)) {
        const text = leader === undefined ? 'nobody leads' : printable(leader.name);
        io.out(options.json === true ? `${JSON.stringify({ leader: leader?.name ?? null })}\n` : `${text}\n`);
      }
      return EXIT.ok;
    }
    const stopping = new AbortController();
    const remove = onStopSignals(['SIGINT', 'SIGTERM'], () => stopping.abort());
    let code: number = EXIT.ok;
    try {
      const settings = {
        ttlMs: options.ttl,
        signal: stopping.signal,
        ...(options.as === undefined ? {} : { as: options.as }),
      };
      await store.lead(
        name,
        async (leadership) => {
          code = await whileHeld(io, leadership, command, stopping.signal, options);
        },
        settings,
      );
      return code;
    } finally {
      remove();
    }
  });
}

/** Runs the command, or waits for a signal if there is none. Ends the command when the lock is lost. */
async function whileHeld(
  io: CliIo,
  held: Lock,
  [program, ...words]: readonly string[],
  stopping: AbortSignal,
  { json }: ClientOptions,
): Promise<number> {
  const { key, revision, signal } = held;
  if (program === undefined) {
    io.out(json === true ? `${JSON.stringify({ key, revision })}\n` : `${printable(key)}\n`);
    await new Promise<void>((resolve) => {
      for (const end of [signal, stopping]) {
        if (end.aborted) resolve();
        end.addEventListener('abort', () => resolve(), { once: true });
      }
    });
    if (!stopping.aborted) throw new CliFailure(EXIT.failed, 'the lock was lost');
    return EXIT.ok;
  }
  const env = { ...io.env, QUORATE_LOCK_KEY: key, QUORATE_LOCK_REVISION: String(revision) };
  const child = spawn(program, words, { stdio: 'inherit', env });
  const end = (): void => {
    child.kill('SIGTERM');
    setTimeout(() => child.kill('SIGKILL'), GRACE_MS).unref();
  };
  signal.addEventListener('abort', end, { once: true });
  stopping.addEventListener('abort', end, { once: true });
  const [code, name] = await new Promise<readonly [number | null, NodeJS.Signals | null]>((resolve, reject) => {
    child.once('error', (error) => reject(new CliFailure(EXIT.usage, `${printable(program)}: ${error.message}`)));
    child.once('exit', (exitCode, exitSignal) => resolve([exitCode, exitSignal]));
  });
  signal.removeEventListener('abort', end);
  stopping.removeEventListener('abort', end);
  if (signal.aborted && !stopping.aborted)
    throw new CliFailure(EXIT.failed, 'the lock was lost, so the command was ended');
  // Follow the shell convention for a process killed by a signal: 128 + the signal number.
  return code ?? 128 + (name === null ? 0 : constants.signals[name]);
}

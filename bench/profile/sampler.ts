/**
 * Samples the main thread of a member's process. The process preloads this file (`node --import`), so the member's code
 * needs no change. The parent process sends the message `begin` to start sampling and `end` to stop it. This module
 * answers `end` with V8's profile.
 */
import { Session } from 'node:inspector/promises';

/** Sampling interval. A shorter one would add too much overhead. */
const INTERVAL_MICROS = 250;

const session = new Session();
session.connect();

async function begin(): Promise<object> {
  await session.post('Profiler.enable');
  await session.post('Profiler.setSamplingInterval', { interval: INTERVAL_MICROS });
  await session.post('Profiler.start');
  return {};
}

async function end(): Promise<object> {
  return (await session.post('Profiler.stop')).profile;
}

process.on(
  'message',
  (message) => void (message === 'begin' ? begin() : end()).then((answer) => process.send?.(answer)),
);
// Unref the IPC channel, so that the message listener does not keep the process alive.
process.channel?.unref();

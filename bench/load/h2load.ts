/** Runs h2load, the load generator of nghttp2, which repeats one gRPC request for a given time. */
import { spawn } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import os from 'node:os';
import path from 'node:path';

/** Size of the gRPC prefix and of a response header with a cluster id and a member id. */
const RESPONSE_BYTES_MIN = 20;

export interface Load {
  readonly connections: number;
  readonly streams: number;
  readonly durationMs: number;
}

export interface LoadResult {
  readonly perSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly calls: number;
}

/** Returns the message with the five-byte prefix of gRPC. */
export function framed(message: Uint8Array): Uint8Array {
  const frame = new Uint8Array(5 + message.length);
  new DataView(frame.buffer).setUint32(1, message.length);
  frame.set(message, 5);
  return frame;
}

export async function h2load(origin: string, rpc: string, message: Uint8Array, load: Load): Promise<LoadResult> {
  const { protocol, host, username } = new URL(origin);
  const folder = mkdtempSync(path.join(os.tmpdir(), 'h2load-'));
  try {
    const body = path.join(folder, 'body');
    const log = path.join(folder, 'log');
    writeFileSync(body, framed(message));
    const args = [
      `--duration=${Math.ceil(load.durationMs)}ms`,
      `--clients=${load.connections}`,
      `--max-concurrent-streams=${load.streams}`,
      `--data=${body}`,
      `--log-file=${log}`,
      '--header=content-type: application/grpc',
      '--header=te: trailers',
      // Offer only HTTP/2, like a gRPC client. Quorate picks HTTP/1.1 if a client offers both.
      '--npn-list=h2',
      ...(username === '' ? [] : [`--header=token: ${decodeURIComponent(username)}`]),
      `${protocol}//${host}${rpc}`,
    ];

    const output = await run('h2load', args);
    const figure = (pattern: RegExp): number => Number(pattern.exec(output)?.[1]);
    const calls = figure(/(\d+) succeeded/);
    // gRPC reports an error with HTTP status 200, which h2load counts as a success. Such a response has no body.
    const hasBodies = figure(/\((\d+)\) data/) >= calls * RESPONSE_BYTES_MIN;
    if (!(calls > 0 && hasBodies && figure(/(\d+) failed/) === 0)) throw new Error(`requests failed:\n${output}`);

    const micros = readFileSync(log, 'latin1')
      .trimEnd()
      .split('\n')
      .map((line) => Number(line.split('\t')[2]));
    return { perSecond: (calls * 1000) / load.durationMs, calls, ...percentiles(micros.map((us) => us / 1000)) };
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

export function percentiles(latenciesMs: readonly number[] | Float64Array): {
  readonly p50Ms: number;
  readonly p99Ms: number;
} {
  const sorted = Float64Array.from(latenciesMs).toSorted();
  const at = (part: number): number => sorted[Math.min(sorted.length - 1, Math.floor(sorted.length * part))] ?? 0;
  return { p50Ms: at(0.5), p99Ms: at(0.99) };
}

function run(program: string, args: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(program, args, { stdio: ['ignore', 'pipe', 'pipe'] });

    let output = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      output += text;
    });

    child.once('error', reject);
    child.once('close', (code) =>
      code === 0 ? resolve(output) : reject(new Error(`${program} ended with ${code}:\n${output}`)),
    );
  });
}

/**
 * Structured logging with pino. Each event is one line: JSON for machines, or short text for people. Requests are not
 * logged.
 */
import type { Logger } from 'pino';
import { memberIdText } from '../common/member-id.js';
import onDemand from '../common/on-demand.cjs';
import { printable } from '../common/printable.js';
import type { Config, LogFormat, LogLevel } from '../config/settings.js';
import { LineOutput, standardError } from './log-output.js';

export type Log = Logger;

export interface LogOptions {
  readonly level: LogLevel;
  readonly format: LogFormat;
  /** Fields to add to every log line, such as the member's name. */
  readonly bindings?: Readonly<Record<string, unknown>> | undefined;
  /** Destination for complete log lines. Default: standard error. */
  readonly write?: ((line: string) => void) | undefined;
}

export function createLog(options: LogOptions): Log {
  const { pino, stdTimeFunctions } = onDemand.pino();
  const settings = {
    level: options.level,
    base: options.bindings ?? {},
    timestamp: stdTimeFunctions.isoTime,
    formatters: { level: (label: string) => ({ level: label }), log: withIds },
  };
  const write = options.write ?? writeToStandardError((lines) => log.warn({ lines }, LINES_LOST_MESSAGE));
  const log: Log = pino(settings, {
    write: options.format === 'text' ? (line: string) => write(textLine(line)) : write,
  });
  return log;
}

/** Returns the log that a server's settings ask for. */
export function serverLog({ logLevel: level, logFormat: format, raftNodeId }: Config): Log {
  return createLog({ level, format, bindings: raftNodeId === undefined ? {} : { member: raftNodeId } });
}

/** Fields that contain the id of a member or cluster. */
const ID_FIELDS: ReadonlySet<string> = new Set([
  'clusterId',
  'formerId',
  'id',
  'leader',
  'leaderId',
  'memberId',
  'peer',
  'replaces',
]);

/** Formats ids in hexadecimal, to match the CLI output and the metrics. */
function withIds(fields: Record<string, unknown>): Record<string, unknown> {
  const entries = Object.entries(fields);
  if (!entries.some(([name, value]) => typeof value === 'number' && ID_FIELDS.has(name))) return fields;
  return Object.fromEntries(
    entries.map(([name, value]) => [
      name,
      typeof value === 'number' && ID_FIELDS.has(name) ? memberIdText(value) : value,
    ]),
  );
}

const LINES_LOST_MESSAGE =
  'lines of this log were lost: standard error accepted none, because its disk is full or its reader is slow';

let output: LineOutput | undefined;

/** Returns the number of log lines lost since the process started. */
export function logLinesLost(): number {
  return output?.linesLost ?? 0;
}

/** All loggers in the process share one output buffer. */
function sharedOutput(onLost: (lines: number) => void): LineOutput {
  const only = output ?? new LineOutput(standardError(), onLost);
  if (output === undefined) process.on('exit', () => only.flushAtExit());
  output = only;
  return only;
}

function writeToStandardError(onLost: (lines: number) => void): (line: string) => void {
  const only = sharedOutput(onLost);
  return (line) => only.write(line);
}

/** Writes audit log lines to standard error, interleaved with the server's log. See LineOutput.writeWhole(). */
export function appendToLog(lines: Buffer): Promise<void> {
  return sharedOutput(() => {}).writeWhole(lines);
}

/**
 * Formats a JSON log line as text, such as `07:12:45.123 INFO  listening address=localhost:8888`.
 * Stack traces go on the following lines.
 */
export function textLine(line: string): string {
  const { time, level, msg, err, ...fields } = JSON.parse(line) as Record<string, unknown>;
  const clock = typeof time === 'string' ? time.slice(11, 23) : '';
  const words = Object.entries(fields).map(([name, value]) => `${name}=${textValue(value)}`);
  const head = [
    clock,
    String(level).toUpperCase().padEnd(5),
    typeof msg === 'string' ? printable(msg) : '',
    ...words,
  ].join(' ');
  return `${head.trimEnd()}\n${errorLines(err)}`;
}

function textValue(value: unknown): string {
  const isWord = typeof value === 'string' && /^[^\s"=\p{Cc}]+$/u.test(value);
  return printable(isWord ? value : (JSON.stringify(value) ?? 'undefined'));
}

function errorLines(err: unknown): string {
  if (typeof err !== 'object' || err === null) return '';
  const { stack, message } = err as { readonly stack?: unknown; readonly message?: unknown };
  const text = typeof stack === 'string' ? stack : String(message);
  return `${text
    .split('\n')
    .map((line) => `    ${printable(line.trim())}`)
    .join('\n')}\n`;
}

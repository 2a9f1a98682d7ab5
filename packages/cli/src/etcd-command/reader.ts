/**
 * Provides typed access to etcd's flags, and collects errors and warnings. A message about a flag's text goes through
 * refuse() or warn(), which show the text only if it was typed on the command line. In a file or a variable, a typo may
 * have made a secret part of it.
 */
import { bindProblem, boolean, parseDurationMs, parseUrls, type Url } from '@quorate/server/config';
import { SettingsFiles } from '../common/settings-files.js';
import type { FlagLocations, FlagValues } from './arguments.js';
import { flagsByName } from './flags.js';

/**
 * Two lists of peer URLs that must resolve to the same addresses. `problem` is the error message to report if they do
 * not.
 */
export interface UrlMismatch {
  readonly listed: readonly string[];
  readonly advertised: readonly string[];
  readonly problem: string;
}

export interface FlagSources {
  readonly locations?: FlagLocations;
  readonly files?: SettingsFiles;
}

export class EtcdFlagReader {
  readonly errors: string[] = [];
  readonly warnings: string[] = [];
  urlMismatch: UrlMismatch | undefined;
  readonly files: SettingsFiles;
  readonly #values: FlagValues;
  readonly #locations: FlagLocations;

  constructor(values: FlagValues, { locations = new Map(), files = new SettingsFiles() }: FlagSources = {}) {
    this.#values = values;
    this.#locations = locations;
    this.files = files;
  }

  /**
   * Returns a message about the flags `names`. `problem` continues a sentence that begins with a flag, and must not
   * contain the flag's value. `commandLineMessage` is used instead for a flag on the command line, to match etcd's
   * wording.
   */
  message(names: string | readonly string[], problem: string, commandLineMessage?: string): string {
    const [first = '', ...others] = [names].flat();
    const location =
      this.#locations.get(first) ?? (others.some((name) => this.#locations.has(name)) ? `--${first}` : undefined);
    if (location !== undefined) return `${location} ${problem}`;
    return commandLineMessage ?? `--${first}=${this.text(first)} ${problem}`;
  }

  refuse(names: string | readonly string[], problem: string, commandLineMessage?: string): void {
    this.errors.push(this.message(names, problem, commandLineMessage));
  }

  warn(name: string, problem: string, commandLineMessage?: string): void {
    this.warnings.push(this.message(name, problem, commandLineMessage));
  }

  /** Refuses a value that is not one of those that `allowed` describes. */
  refuseInvalid(name: string, allowed: string, commandLineMessage?: string): void {
    this.refuse(name, `has an invalid value; allowed: ${allowed}`, commandLineMessage);
  }

  rawValue(name: string): string | undefined {
    return this.#values.get(name);
  }

  text(name: string): string {
    const flag = flagsByName.get(name);
    if (flag === undefined) throw new Error(`unknown flag ${name}`);
    const value = this.#values.get(name);
    return value === undefined || value === '' ? flag.default : value;
  }

  boolean(name: string): boolean {
    return boolean.parse(this.text(name)) === true;
  }

  number(name: string): number {
    // People write the largest 64-bit number to mean no limit.
    return Math.max(-Number.MAX_SAFE_INTEGER, Math.min(Number(this.text(name)), Number.MAX_SAFE_INTEGER));
  }

  /**
   * Returns the name of a flag if it is given, and otherwise its spelling in etcd 3.5, which begins with
   * `experimental-`.
   */
  spellingOf(name: string): string {
    return this.rawValue(name) === undefined ? `experimental-${name}` : name;
  }

  /** Reads a duration flag, with or without the prefix `experimental-`. */
  durationMs(name: string): number {
    return parseDurationMs(this.text(this.spellingOf(name))) ?? 0;
  }

  urls(name: string): readonly Url[] {
    const list = this.text(name);
    if (list === '') return [];
    const urls = parseUrls(list);
    if (typeof urls !== 'string') return urls;
    this.refuseInvalid(name, 'http://host:port or https://host:port, separated by commas', `--${name}: ${urls}`);
    return [];
  }

  /** Addresses to listen on. */
  bindUrls(name: string): readonly Url[] {
    const urls = this.urls(name);
    for (const url of urls) {
      const problem = bindProblem(url);
      if (problem !== undefined) {
        this.refuseInvalid(name, 'URLs with an IP address or localhost', `--${name}: ${problem}`);
      }
    }
    return urls;
  }
}

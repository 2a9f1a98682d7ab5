/** Provides typed access to etcd's flags, and collects errors and warnings. */
import { boolean } from '@quorate/server/config/kinds';
import { bindProblem, parseUrls, type Url } from '@quorate/server/config/urls';
import type { FlagValues } from './arguments.js';
import { flagsByName } from './flags.js';

/** Two lists of peer URLs that must resolve to the same addresses. `problem` is the error message to report if they do not. */
export interface UrlDoubt {
  readonly listed: readonly string[];
  readonly advertised: readonly string[];
  readonly problem: string;
}

export class Reader {
  readonly errors: string[] = [];
  readonly warnings: string[] = [];
  doubt: UrlDoubt | undefined;
  readonly #values: FlagValues;

  constructor(values: FlagValues) {
    this.#values = values;
  }

  given(name: string): string | undefined {
    return this.#values.get(name);
  }

  text(name: string): string {
    const flag = flagsByName.get(name);
    if (flag === undefined) throw new Error(`there is no flag ${name}`);
    const value = this.#values.get(name);
    return value === undefined || value === '' ? flag.default : value;
  }

  boolean(name: string): boolean {
    return boolean.parse(this.text(name)) === true;
  }

  number(name: string): number {
    return Number(this.text(name));
  }

  urls(name: string): readonly Url[] {
    const list = this.text(name);
    if (list === '') return [];
    const urls = parseUrls(list);
    if (typeof urls !== 'string') return urls;
    this.errors.push(`--${name}: ${urls}`);
    return [];
  }

  /** Addresses to listen on. */
  bindUrls(name: string): readonly Url[] {
    const urls = this.urls(name);
    for (const url of urls) {
      const problem = bindProblem(url);
      if (problem !== undefined) this.errors.push(`--${name}: ${problem}`);
    }
    return urls;
  }
}

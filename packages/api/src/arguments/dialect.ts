/**
 * Describes how a facade (`Client`, `member.kv`) differs from the common Store API: its error class, and the options
 * that it adds or lacks. The facades can thus use the same Kv, Txn, watch and leases as every other store.
 */
import { StoreError } from '../common/errors.js';
import type { Check, OptionChecks } from './checks.js';
import { checks } from './store-checks.js';

type AnyOptionChecks = Readonly<Record<string, Check<unknown>>>;

export class Dialect {
  /** Converts the error of a check to the facade's class. */
  readonly errorOf: (error: StoreError) => StoreError;
  readonly #tableOf: (owner: string, table: AnyOptionChecks) => AnyOptionChecks;
  readonly #tables = new Map<string, AnyOptionChecks>();

  /**
   * `tableOf` takes a method's name and common options, and returns the facade's options for it. It is called once for
   * each method.
   */
  constructor(
    errorOf: (error: StoreError) => StoreError,
    tableOf: (owner: string, table: AnyOptionChecks) => AnyOptionChecks,
  ) {
    this.errorOf = errorOf;
    this.#tableOf = tableOf;
  }

  /** Calls a validating function, and converts its error to the facade's class. */
  check<One, Other, Value>(check: (one: One, other: Other) => Value, one: One, other: Other): Value {
    try {
      return check(one, other);
    } catch (error) {
      throw this.#toFacadeError(error);
    }
  }

  /** Checks options and returns a copy. The copy includes the facade's own options, which thus reach its backend. */
  options<Options extends object>(owner: string, given: unknown, common: OptionChecks<Options>): Options {
    if (given === undefined) return {} as Options;
    let table = this.#tables.get(owner);
    if (table === undefined) {
      table = this.#tableOf(owner, common);
      this.#tables.set(owner, table);
    }
    try {
      return checks.optionsOf(owner, given, table as OptionChecks<Options>);
    } catch (error) {
      throw this.#toFacadeError(error);
    }
  }

  #toFacadeError(error: unknown): unknown {
    return error instanceof StoreError ? this.errorOf(error) : error;
  }
}

/** The dialect of the common Store API, which changes no error and no option. */
export const DEFAULT_DIALECT: Dialect = new Dialect(
  (error) => error,
  (_, table) => table,
);

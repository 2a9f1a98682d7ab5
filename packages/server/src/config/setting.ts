/** The description of one setting. */
import type { OpenOptions } from '@quorate/replica';
import type { Kind } from './kinds.js';

export interface Setting<T> {
  /**
   * Environment variable. If the setting has two, this is the older one, which is also its key in JSON and in log
   * fields.
   */
  readonly name: string;
  /**
   * The variable that is named after the flag, which the manual and messages use. For most settings it equals
   * `name`. @internal
   */
  readonly variable: string;
  /**
   * Flag of `quorate serve`, without its dashes. By default, the variable in lower case with dashes, and without
   * `QUORATE_`. @internal
   */
  readonly flag: string;
  readonly kind: Kind<T>;
  /** The default value, if any. See also `required`. */
  readonly default: T | undefined;
  /**
   * When the user must provide this setting:
   * - `raft`: required unless SERVICE_DEBUG is set. A member that runs alone needs no peer address either.
   * - `founder`: required of a member with a peer address, unless QUORATE_BOOTSTRAP_EXPECT or QUORATE_JOIN is set.
   */
  readonly required: 'always' | 'raft' | 'founder' | 'no';
  /** One-line description, shown in `--help` and in the documentation. */
  readonly doc: string;
  /**
   * Whether the value is a secret, which must never be printed. The variable NAME_FILE can name a file that holds the
   * secret.
   */
  readonly secret: boolean;
  /** Whether an empty secret counts as not set, with a warning. Otherwise it is an error. */
  readonly mayBeEmpty?: boolean | undefined;
  /** The OpenOptions field that receives this setting's value unchanged. */
  readonly option?: keyof OpenOptions | undefined;
  /** Whether a running server can change the setting. @internal */
  readonly live?: boolean;
  /**
   * `quorate-etcd` takes this flag instead of the variable, or ignores or refuses the variable. By default it reads the
   * variable. @internal
   */
  readonly etcd?: `--${string}` | 'ignored' | 'refused';
}

/** Keys of OpenOptions that accept a value of type T. */
type OptionOf<T> = {
  readonly [K in keyof OpenOptions]-?: T extends NonNullable<OpenOptions[K]> ? K : never;
}[keyof OpenOptions];

type Extras<T> = Partial<Omit<Setting<T>, 'name' | 'variable' | 'kind' | 'doc' | 'option'>> & {
  readonly option?: OptionOf<T>;
};

export function setting<T>(name: string, kind: Kind<T>, doc: string, extras: Extras<T> = {}): Setting<T> {
  const flag = flagName(name).replace(/^quorate-/, '');
  const variable = extras.flag === undefined ? name : `QUORATE_${extras.flag.toUpperCase().replaceAll('-', '_')}`;
  return { name, variable, flag, kind, doc, default: undefined, required: 'no', secret: false, ...extras };
}

/** Converts a variable name to a flag name. Example: `SERVER_ADDRESS` becomes `server-address`. */
export function flagName(name: string): string {
  return name.toLowerCase().replaceAll('_', '-');
}

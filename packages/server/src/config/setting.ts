/** The description of one setting. */
import type { OpenOptions } from '@quorate/member';
import type { Kind } from './kinds.js';

export interface Setting<T> {
  /** Environment variable, which is also the setting's key in JSON and in log fields. */
  readonly name: string;
  /** The variable by which `.env1` to `.env3` give the setting, if that differs from `name`. @internal */
  readonly secondName?: string;
  /** Flag of `quorate serve`: the variable in lower case with dashes, and without `QUORATE_`. @internal */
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

type Extras<T> = Partial<Omit<Setting<T>, 'name' | 'flag' | 'kind' | 'doc' | 'option'>> & {
  readonly option?: OptionOf<T>;
};

export function setting<T>(name: string, kind: Kind<T>, doc: string, extras: Extras<T> = {}): Setting<T> {
  const flag = name
    .toLowerCase()
    .replaceAll('_', '-')
    .replace(/^quorate-/, '');
  return { name, flag, kind, doc, default: undefined, required: 'no', secret: false, ...extras };
}

/**
 * Reads the settings again while a server runs, and applies those that need no restart. A reload is all or nothing: one
 * wrong value leaves every setting as it is.
 */
import { messageOf } from '@quorate/common/message-of';
import type { Logger } from 'pino';
import type { ConfigResult } from '../config/parse.js';
import {
  type Config,
  RELOADABLE_KEYS,
  type Setting,
  type SettingKey,
  settingKeys,
  settings,
} from '../config/settings.js';

/** The old and the new value of each changed setting, by its name. Null means that the setting is not set. */
export type SettingChanges = Readonly<Record<string, { readonly from: string | null; readonly to: string | null }>>;

export interface Reconfigurable {
  /** Throws without changing anything if it cannot use `config`. */
  reconfigure(config: Config, changes: SettingChanges): void;
}

export class LiveSettings {
  /** Whether the last reload was refused. */
  hasFailed = false;
  /** Names of the changed settings that take effect only after a restart. */
  restartNeeded: readonly string[] = [];
  #server: Reconfigurable | undefined;
  readonly #read: () => ConfigResult;
  readonly #log: Logger;
  /** The settings in effect. */
  #config: Config;
  /** The problems of the last reload. A file that is merely checked again must not repeat them. */
  #problems = '';

  constructor(config: Config, read: () => ConfigResult, log: Logger) {
    this.#config = config;
    this.#read = read;
    this.#log = log;
  }

  /** Returns `config` with the present values of the settings that can change. */
  applyTo(config: Config): Config {
    return withLiveValues(config, this.#config);
  }

  /**
   * Makes `server` the receiver of changes, and passes on those since it read `config`. One process may run several
   * servers one after another.
   */
  attach(server: Reconfigurable, config: Config): void {
    this.#server = server;
    const missed = changesOf(config, this.#config);
    if (Object.keys(missed).length > 0) server.reconfigure(this.applyTo(config), missed);
  }

  /** Rereads the settings. With `isExplicit`, the outcome is logged even if it equals that of the last reload. */
  reload(isExplicit: boolean): void {
    const result = this.#read();
    if (!result.ok) {
      this.#refuse(result.errors, isExplicit);
      return;
    }

    const changed = settingKeys.filter((key) => formatSetting(key, result.config) !== formatSetting(key, this.#config));
    const live = changed.filter((key) => RELOADABLE_KEYS.includes(key));
    try {
      if (live.length > 0) this.#apply(withLiveValues(this.#config, result.config));
    } catch (error) {
      this.#refuse([messageOf(error)], isExplicit);
      return;
    }

    const { hasFailed } = this;
    this.hasFailed = false;
    this.restartNeeded = changed.filter((key) => !live.includes(key)).map((key) => settings[key].name);

    if (!this.#haveProblemsChanged([...result.warnings, ...this.restartNeeded]) && !isExplicit && !hasFailed) return;
    for (const warning of result.warnings) this.#log.warn(warning);
    if (this.restartNeeded.length > 0) {
      this.#log.warn({ settings: this.restartNeeded }, 'changed settings need a restart');
    } else if (live.length === 0 && (isExplicit || hasFailed)) {
      this.#log.info('settings read again: nothing has changed');
    }
  }

  #apply(config: Config): void {
    const changes = changesOf(this.#config, config);
    this.#server?.reconfigure(config, changes);
    this.#config = config;
    // The change is logged at every level, so that the log shows why it has become quiet.
    this.#log.level = 'info';
    this.#log.info({ changes }, 'settings changed');
    this.#log.level = config.logLevel;
  }

  #refuse(errors: readonly string[], isExplicit: boolean): void {
    this.hasFailed = true;
    if (this.#haveProblemsChanged(errors) || isExplicit) {
      this.#log.error({ errors }, 'the settings are wrong: nothing has changed');
    }
  }

  #haveProblemsChanged(problems: readonly string[]): boolean {
    const before = this.#problems;
    this.#problems = problems.join('\n');
    return this.#problems !== before;
  }
}

function formatSetting(key: SettingKey, config: Config): string | null {
  return config[key] === undefined ? null : (settings[key] as Setting<unknown>).kind.format(config[key]);
}

function changesOf(before: Config, after: Config): SettingChanges {
  const all = RELOADABLE_KEYS.map(
    (key) => [settings[key].name, { from: formatSetting(key, before), to: formatSetting(key, after) }] as const,
  );
  return Object.fromEntries(all.filter(([, { from, to }]) => from !== to));
}

function withLiveValues(config: Config, source: Config): Config {
  return { ...config, ...Object.fromEntries(RELOADABLE_KEYS.map((key) => [key, source[key]])) };
}

/** The library's startServer(). Unlike the programs, it leaves V8's flags alone, because the process is the application's. */
import { isObject } from '@quorate/api/arguments/index';
import { open, openStandalone } from '@quorate/replica';
import { invalidArgument } from '@quorate/replica/starting';
import type { Config, EtcdOptions } from '@quorate/server/config';
import { type RunningServer, type ServerModules, serverLog, startServer } from '@quorate/server/running';
import { openWith } from './open-member.js';
import type { ServeModules } from './serve.js';

export const MEMBER_MODULES: ServeModules = {
  openMember: openWith(open),
  openStandalone: (options) => Promise.resolve(openStandalone(options)),
};

export async function startWithDefaults(
  config: Config,
  given: Partial<ServerModules> = {},
  etcdOptions?: EtcdOptions,
): Promise<RunningServer> {
  if (!isObject(config) || typeof config.serverAddress !== 'string') {
    throw invalidArgument('startServer() takes the `config` of the result of parseConfig()');
  }
  const modules = {
    ...given,
    openMember: given.openMember ?? MEMBER_MODULES.openMember,
    openStandalone: given.openStandalone ?? MEMBER_MODULES.openStandalone,
    log: given.log ?? serverLog(config),
  };
  return await startServer(config, modules, etcdOptions);
}

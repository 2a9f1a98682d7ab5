/** The library's startServer(). It loads the server at the first call, because most programs that import `quorate` run none. */
import type { Config } from '../config/settings.js';
import type { EtcdOptions } from './etcd-options.js';
import type { RunningServer, ServerModules } from './serve.js';

/** Resolves when the member is open. The member is not necessarily ready yet: see Member.ready(). */
export async function startServer(
  config: Config,
  modules: ServerModules,
  etcdOptions?: EtcdOptions,
): Promise<RunningServer> {
  return await (await import('./serve.js')).startServer(config, modules, etcdOptions);
}

import { type Type, VendurePlugin } from '@vendure/core';
import { Client, type ClientOptions, ClientStore } from 'quorate/client';
import { QuorateCache } from './cache.js';
import { QuorateJobs } from './jobs.js';

/** Keeps Vendure's jobs and cache in Quorate: `plugins: [quoratePlugin({ endpoints })]`. */
export function quoratePlugin(options: ClientOptions): Type<unknown> {
  let store: ClientStore | undefined;

  @VendurePlugin({
    compatibility: '^3.8.1',
    configuration(config) {
      // Calls must outlast an outage: Vendure only logs a failed write of a session, and then goes
      // on reading the older session, which lacks the cart.
      store ??= new ClientStore(new Client({ callTimeoutMs: 5 * 60_000, ...options }));
      config.jobQueueOptions.jobQueueStrategy = new QuorateJobs(store);
      const cache = new QuorateCache(store);
      config.systemOptions.cacheStrategy = cache;

      // Vendure responds after 50 ms even if a session's write is pending. The customer's next
      // request could then reach another server, and read the session without its cart.
      config.apiOptions.apolloServerPlugins = [
        ...config.apiOptions.apolloServerPlugins,
        { requestDidStart: async () => ({ willSendResponse: () => cache.settled() }) },
      ];
      return config;
    },
  })
  class QuoratePlugin {
    async onApplicationShutdown(): Promise<void> {
      await store?.close();
      // A script may populate the shop, close it, and bootstrap it again.
      store = undefined;
    }
  }

  return QuoratePlugin;
}

import { type Type, VendurePlugin } from '@vendure/core';
import { Client, type ClientOptions, ClientStore } from 'quorate/client';
import { QuorateCache } from './cache.js';
import { QuorateJobs } from './jobs.js';

/** Keeps Vendure's jobs and cache in Quorate: `plugins: [quoratePlugin({ endpoints })]`. */
export function quoratePlugin(options: ClientOptions): Type<unknown> {
  // Calls must outlast an outage: Vendure only logs a failed write of a session, and then goes on
  // reading the older session, which lacks the cart.
  const store = new ClientStore(new Client({ callTimeoutMs: 5 * 60_000, ...options }));

  @VendurePlugin({
    compatibility: '^3.8.1',
    configuration(config) {
      config.jobQueueOptions.jobQueueStrategy = new QuorateJobs(store);
      config.systemOptions.cacheStrategy = new QuorateCache(store);
      return config;
    },
  })
  class QuoratePlugin {
    async onApplicationShutdown(): Promise<void> {
      await store.close();
    }
  }

  return QuoratePlugin;
}

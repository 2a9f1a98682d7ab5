/** Gives a command a store. `put`, `get` and `del` do without this module, because it loads every recipe. */
import { ClientStore, connect, StoreError } from '@quorate/client';
import type { CliIo } from '../common/io.js';
import { createClient, isSharedDirectory, settingsOf, storeFailure } from './client.js';
import { type ClientFlags, contextOf } from './client-command.js';

/**
 * Connects to the endpoints in `options`, runs `work`, and closes the connection. Each call is retried until its
 * timeout.
 */
export async function withStore<Result>(
  io: CliIo,
  options: ClientFlags,
  work: (store: ClientStore) => Promise<Result>,
): Promise<Result> {
  let store: ClientStore | undefined;
  try {
    const context = contextOf(io, options);
    // connect() asks for a server's status, which the host of a shared directory does not serve.
    store = isSharedDirectory(context)
      ? new ClientStore(await createClient(context))
      : await connect(settingsOf(context));
    return await work(store);
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    throw storeFailure(error);
  } finally {
    await store?.close();
  }
}

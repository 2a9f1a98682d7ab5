/** Connects a command to the store, and turns its errors into exit codes. */
import { type ClientStore, connect, StoreError } from '@quorate/client';
import { withAdvice } from '../common/advice.js';
import { CliFailure, type CliIo, EXIT, type ExitCode } from '../common/io.js';
import { type ClientOptions, reachOf } from './client-command.js';
import { clientOptions } from './tls-options.js';

/** Connects to the endpoints in `options`, runs `work`, and closes the connection. */
export async function withStore<Result>(
  io: CliIo,
  options: ClientOptions,
  work: (store: ClientStore) => Promise<Result>,
): Promise<Result> {
  const { addresses, tls, credentials } = reachOf(io, options);
  let store: ClientStore | undefined;
  try {
    store = await connect({
      ...clientOptions(addresses, tls),
      callTimeoutMs: options.timeout,
      ...(credentials && { auth: credentials }),
    });
    return await work(store);
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    throw new CliFailure(exitCodeOf(error), withAdvice(error.message), { cause: error });
  } finally {
    await store?.close();
  }
}

function exitCodeOf({ kind }: StoreError): ExitCode {
  if (kind === 'unavailable') return EXIT.unavailable;
  return kind === 'outcome-unknown' ? EXIT.unknown : EXIT.failed;
}

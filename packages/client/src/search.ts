/**
 * Lets the command line fail at once where a call would keep dialling until its deadline. The `quorate` package does
 * not export it.
 */
import { type Client, wireOf } from './client.js';

/**
 * Tries each endpoint once, and keeps the first connection for the next call. If none is reachable, rejects with each
 * endpoint's error.
 */
export function searchOnce(client: Client): Promise<void> {
  return wireOf(client).calls.searchOnce();
}

/** Lets the command line fail at once where a call would keep dialling until its deadline. The `quorate` package does not export it. */
import { type Client, wireOf } from './client.js';

/** Makes one search for an endpoint, whose connection the next call then uses. Rejects with each endpoint's reason. */
export function searchOnce(client: Client): Promise<void> {
  return wireOf(client).calls.searchOnce();
}

/**
 * Loads node:tls at its first use, because it would add several milliseconds to every command. Bundlers can follow a
 * plain require().
 */
import type * as Tls from 'node:tls';

function nodeTls(): typeof Tls {
  return require('node:tls') as typeof Tls;
}

// @ts-expect-error: `erasableSyntaxOnly` forbids the only typed export that CommonJS has.
export = nodeTls;

/**
 * Loads the server's dependencies at their first use, so that a program that only calls `open()` never runs them.
 *
 * This file is CommonJS, because createLog() and `new Metrics()` are synchronous, and a plain require() is the only
 * synchronous import that bundlers can follow.
 */
import type * as Http from 'node:http';
import type * as Dotenv from 'dotenv';
import type * as Pino from 'pino';
import type * as PromClient from 'prom-client';

const onDemand = {
  /**
   * An `import` of node:http would also load the WebSocket client of Node.js 22 and later, which takes longer than all
   * of Quorate.
   */
  http: (): typeof Http => require('node:http') as typeof Http,
  dotenv: (): typeof Dotenv => require('dotenv') as typeof Dotenv,
  pino: (): typeof Pino => require('pino') as typeof Pino,
  promClient: (): typeof PromClient => require('prom-client') as typeof PromClient,
};

// @ts-expect-error: `erasableSyntaxOnly` forbids the only typed export that CommonJS has.
export = onDemand;

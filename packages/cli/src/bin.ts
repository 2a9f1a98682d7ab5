#!/usr/bin/env node
/** The program `quorate`. */
import { requireNodeVersion } from '@quorate/server/runtime/node-version';
import { useCompileCache } from './common/compile-cache.js';

requireNodeVersion();
// A server would keep the cache's copy of its code in memory until it ends.
if (process.argv[2] !== 'serve') useCompileCache(process.env);
const { runCli } = await import('./program.js');
const { runProgram } = await import('./serve/run-program.js');
await runProgram(runCli);

#!/usr/bin/env node
/** The program `quorate`. */
import { requireNodeVersion } from '@quorate/server/runtime/node-version';

requireNodeVersion();
const { runCli } = await import('./program.js');
const { runProgram } = await import('./serve/run-program.js');
await runProgram(runCli);

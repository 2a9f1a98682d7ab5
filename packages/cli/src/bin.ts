#!/usr/bin/env node
/** The program `quorate`. */
import { requireNodeVersion } from '@quorate/server/runtime/node-version';

requireNodeVersion();
const [{ runCli }, { runProgram }] = await Promise.all([import('./program.js'), import('./serve/run-program.js')]);
await runProgram(runCli);

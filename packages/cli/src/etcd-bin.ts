#!/usr/bin/env node
/** Entry point of the `quorate-etcd` program. */
import { requireNodeVersion } from '@quorate/server/runtime/node-version';

requireNodeVersion();
const { runEtcdCommand } = await import('./etcd-command/command.js');
const { runProgram } = await import('./serve/run-program.js');
await runProgram(runEtcdCommand);

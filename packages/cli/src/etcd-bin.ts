#!/usr/bin/env node
/** Entry point of the `quorate-etcd` program. */
import { requireNodeVersion } from '@quorate/server/runtime/node-version';

requireNodeVersion();
const [{ runEtcdCommand }, { runProgram }] = await Promise.all([
  import('./etcd-command/command.js'),
  import('./serve/run-program.js'),
]);
await runProgram(runEtcdCommand);

#!/usr/bin/env node
/** Entry point of the `quorate-etcd` program. */
import { requireNodeVersion } from './runtime/node-version.js';

requireNodeVersion();
const [{ runEtcdCommand }, { runProgram }] = await Promise.all([
  import('./etcd-command/command.js'),
  import('./cli/run-program.js'),
]);
await runProgram(runEtcdCommand);

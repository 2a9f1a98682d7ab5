/** The workload for jobs with parts, and for repeats. Workers are paused and killed, and all lose responses. */
import type { ProgramEnvironment, RecipeWorkload } from '../client-processes.js';
import { FlowLedger } from './ledger.js';
import { FlowApplication, workOnFlows } from './programs.js';

export function flows(env: ProgramEnvironment): RecipeWorkload {
  const ledger = new FlowLedger();
  env.onCommit((events) => ledger.observe(events.map(({ type, keyValue }) => ({ ...keyValue, type }))));
  const running = new FlowApplication(env.spawn(), env, ledger).run().catch(env.fail);

  return {
    processes: 3,
    program: async (store) => {
      workOnFlows(store, env).catch(env.fail);
      await running;
      // A killed process never wakes up.
      await env.sleep(store, 0);
    },
  };
}

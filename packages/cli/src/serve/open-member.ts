/** Loads the member's code for the programs. */
import type { ServeModules } from '@quorate/server/running';

/** Imports the member implementation on demand, so that commands that do not run a server start quickly. */
export async function loadMemberModules(): Promise<ServeModules> {
  const [{ MEMBER_MODULES }, { optimizeEarly }, { letSmallHeapGrow }] = await Promise.all([
    import('@quorate/server/startup/defaults'),
    import('@quorate/server/runtime/early-optimization'),
    import('@quorate/server/runtime/heap-growth'),
  ]);
  // Keep the next two calls after the imports. They change V8 flags, and after such a change Node.js has to recompile every built-in module
  // that it loads.
  optimizeEarly();
  letSmallHeapGrow();
  return MEMBER_MODULES;
}

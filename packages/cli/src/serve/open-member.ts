/** Loads the member's code for the programs, and tunes V8 for it. */
import type { Member } from '@quorate/member';
import type { ServeModules } from '@quorate/server/running';

/** Imports the member implementation on demand, so that commands that do not run a server start quickly. */
export async function loadMemberModules(): Promise<ServeModules> {
  // The imports take turns, because Deno 2.8 fails when two of them load the same built-in module at once.
  const { MEMBER_MODULES } = await import('@quorate/server/startup/defaults');
  const { optimizeEarly } = await import('@quorate/server/runtime/early-optimization');
  const { letSmallHeapGrow } = await import('@quorate/server/runtime/heap-growth');

  let isTuned = false;
  // V8's flags wait until the member opens, when the server has loaded its modules. After a change of flags, Node.js
  // has to recompile every built-in module that it loads, and V8 would optimize loading code that never runs again.
  const openTuned = (open: () => Promise<Member>): Promise<Member> => {
    if (!isTuned) {
      isTuned = true;
      optimizeEarly();
      letSmallHeapGrow();
    }
    return open();
  };

  return {
    openMember: (options) => openTuned(() => MEMBER_MODULES.openMember(options)),
    openStandalone: (options) => openTuned(() => MEMBER_MODULES.openStandalone(options)),
  };
}

/** The call with which `quorate dev` offers sample data. */
import type { Member } from '@quorate/member';
import { privilegedExecutor } from '@quorate/member/serving';
import type { SampleCalls } from '@quorate/ui/protocol/session';
import { type PageCallTable, write } from './common/call.js';
import { ExecutorStore } from './guards/context.js';

/**
 * The sample's workers outlive the call, so they use the member's unrestricted API until the member stops. Only root
 * may start them.
 */
export function sampleCalls(member: () => Pick<Member, 'executor'> | undefined): PageCallTable<SampleCalls> {
  const start = async (): Promise<Record<string, never>> => {
    const { startSample } = await import('./work/sample.js');
    const { executor } = member() as Member;
    const ended = new AbortController();
    const forget = executor.onStop(() => ended.abort());

    try {
      await startSample((name) => new ExecutorStore(privilegedExecutor(executor), name, ended.signal), ended.signal);
    } catch (error) {
      forget();
      ended.abort();
      throw error;
    }
    return {};
  };
  return { 'sample-data': write({}, start, { needs: 'root' }) };
}

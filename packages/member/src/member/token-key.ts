/** Gives a cluster whose members were restored separately a key for tokens that is in no backup file. */
import { randomBytes } from 'node:crypto';
import { sleep } from '@quorate/io/node';
import type { Replica } from '@quorate/replica';
import { PROVISIONAL_KEY_BYTES, SYSTEM } from '@quorate/state-machine';
import type { ReplicaExecutor } from './executor.js';

const KEY_BYTES = 32;

/** Resolves once the key is replaced, or the member has ended. Only the leader proposes, so the key changes once. */
export async function replaceProvisionalKey(
  replica: Replica,
  executor: ReplicaExecutor,
  tickMs: number,
  ended: AbortSignal,
): Promise<void> {
  while (!ended.aborted) {
    const { isEnabled, tokenKey } = replica.state.store.auth;
    if (!isEnabled || tokenKey.length !== PROVISIONAL_KEY_BYTES) return;

    if (replica.raft.role === 'leader') {
      const operation = { kind: 'auth', change: 'rotate-key', tokenKey: randomBytes(KEY_BYTES) } as const;
      await new Promise((resolve) => executor.execute({ operation, limits: undefined, author: SYSTEM }, resolve));
    }
    await sleep(tickMs);
  }
}

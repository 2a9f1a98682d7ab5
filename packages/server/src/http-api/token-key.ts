/** Serves `POST /cluster/rotate-token-key`, which ends all tokens that the cluster has signed. Authentication stays enabled throughout. */
import type { Result, ServedDoor, StoreResponse } from '@quorate/replica';
import { QuorateError } from '@quorate/replica';
import { newTokenKey } from '../auth/signed-tokens.js';
import * as answers from '../listen/responses.js';
import type { HttpResponse } from '../listen/types.js';

/** `door` acts on behalf of the caller. */
export async function rotateTokenKey(door: ServedDoor): Promise<HttpResponse> {
  const operation = { kind: 'auth', change: 'rotate-key', tokenKey: newTokenKey() } as const;
  const result = await new Promise<Result<StoreResponse>>((resolve) =>
    door.execute({ operation, limits: undefined }, resolve),
  );
  if (!result.ok)
    return answers.jsonOfError(new QuorateError(result.code, result.outcome, result.message)) ?? answers.INTERNAL_ERROR;
  if (result.value.kind !== 'error') return answers.json(200, { rotated: true });
  if (result.value.code !== 'auth-invalid') return answers.jsonError(403, 'permission-denied', 'permission denied');
  return answers.jsonError(
    409,
    'configuration-refused',
    'authentication is disabled, and enabling it creates a new key',
  );
}

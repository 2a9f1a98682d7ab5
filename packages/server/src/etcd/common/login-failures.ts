/** Maps login failures to gRPC errors. */

import { PasswordsBusyError } from '@quorate/io/passwords';
import { GRPC_CODES } from '@quorate/proto';
import type { RefusedLogin } from '../../auth/password-checks.js';
import { errorFailure, etcdFailure } from './errors.js';
import type { RpcFailure } from './service.js';

/** Prefix of the error message for a throttled login. */
export const LOGIN_THROTTLED_PREFIX = 'etcdserver: too many failed logins';

export const RATE_LIMITED: RpcFailure = {
  ...etcdFailure('TooManyRequests'),
  code: GRPC_CODES.RESOURCE_EXHAUSTED,
  refusal: 'RateLimited',
};

export function loginFailure(verdict: RefusedLogin): RpcFailure {
  if (verdict.outcome === 'disabled') return etcdFailure('AuthNotEnabled');
  if (verdict.outcome !== 'wait') return etcdFailure('AuthFailed');
  const seconds = Math.ceil(verdict.waitMs / 1000);
  return {
    code: GRPC_CODES.RESOURCE_EXHAUSTED,
    refusal: 'LoginThrottled',
    message: `${LOGIN_THROTTLED_PREFIX}, try again in ${seconds} s`,
    retryAfterMs: verdict.waitMs,
  };
}

export function passwordFailure(error: unknown): RpcFailure {
  if (!(error instanceof PasswordsBusyError)) return errorFailure(error);
  return { code: GRPC_CODES.RESOURCE_EXHAUSTED, refusal: 'NoRoom', message: `etcdserver: ${error.message}` };
}

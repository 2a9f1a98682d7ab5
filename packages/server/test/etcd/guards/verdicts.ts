/** Compares a server's responses with servers/permission-table.ts. */
import { ETCD_ERRORS, GRPC_CODES } from '@quorate/proto';
import type { ClientsByCaller } from '@quorate/testkit/servers/auth-server';
import { ROWS, refusalOf } from '@quorate/testkit/servers/permission-table';

const REFUSAL = /etcdserver: (user name is empty|permission denied|invalid auth token|revision of auth store is old)$/u;
/**
 * Responses that show that the caller passed the permission check. The list includes errors, because many of the test's
 * permitted requests fail afterwards, for example on a missing lease or user.
 */
const ADMITTED: readonly RegExp[] = [
  /^ok$/u,
  /^(?:NOT_FOUND|FAILED_PRECONDITION|INVALID_ARGUMENT|OUT_OF_RANGE|UNIMPLEMENTED) /u,
  /election: not leader$/u,
  // The test's member runs without Raft, so it rejects membership changes with this error.
  /unhealthy cluster$/u,
];

const verdictOf = (answer: string): string =>
  REFUSAL.exec(answer)?.[1] ?? (ADMITTED.some((one) => one.test(answer)) ? 'may' : answer);
const httpVerdictOf = (status: number): string | number =>
  [200, 201, 400, 404, 405, 409].includes(status) ? 'may' : status;

/**
 * Sends every request as every caller, and lists the responses that differ from what servers/permission-table.ts
 * expects.
 */
export async function wrongAnswers(callers: ClientsByCaller): Promise<readonly string[]> {
  const wrong: string[] = [];
  for (const row of ROWS) {
    const { method, allowedCallers: may, http = [], name = method.name } = row;
    for (const [caller, clients] of callers) {
      const [text, status] = may.includes(caller) ? ['may', 'may'] : refusalOf(caller);
      const check = (executor: string, found: string | number, expected: string | number): void => {
        if (found !== expected) wrong.push(`${executor}: ${name} by ${caller}: ${found}, expected ${expected}`);
      };
      check('gRPC', verdictOf(await clients.grpc(row)), text);
      if (method.httpPaths.length > 0) check('JSON', verdictOf(await clients.gateway(row)), text);
      // The HTTP API at /key and /cluster refuses an outdated JWT for every call. etcd's API differs: it accepts an
      // outdated JWT for admin calls.
      const httpStatus = caller === 'old JWT of root' ? 401 : status;
      for (const one of http) check(`${one[0]} ${one[1]}`, httpVerdictOf(await clients.keyApi(one)), httpStatus);
    }
  }
  return wrong;
}

/**
 * Whether the member could not serve at the time. Elections send such an error with the code UNKNOWN, so its text
 * counts too.
 */
function isUnavailable(response: string): boolean {
  const texts = Object.values(ETCD_ERRORS).flatMap(({ grpcCode, text }) =>
    grpcCode === GRPC_CODES.UNAVAILABLE ? [`UNKNOWN ${text}`] : [],
  );
  return /^UNAVAILABLE |^50[34]$/u.test(response) || texts.includes(response);
}

const LEARNER = /rpc not supported for learner$/u;
/**
 * A deleted user's token fails with one of several errors, depending on the step at which the member learns of the
 * deletion.
 */
const DENIED = /user name not found$|^40[13]$/u;

/**
 * Sends every request that the table denies, all at once, which is possible because none of them may change anything.
 * Returns the names of those that were admitted. Throws at a response that shows neither an admission nor a refusal,
 * such as a missed deadline.
 */
export async function admittedInError(callers: ClientsByCaller): Promise<readonly string[]> {
  const admitted = new Set<string>();
  const check = async (name: string, asked: Promise<string | number>): Promise<void> => {
    const response = await asked;
    const text = String(response);
    if ([REFUSAL, DENIED, LEARNER].some((pattern) => pattern.test(text))) return;
    const verdict = typeof response === 'number' ? httpVerdictOf(response) : verdictOf(response);
    if (verdict === 'may') admitted.add(name);
    else if (!isUnavailable(text)) throw new Error(`${name} was neither admitted nor refused: ${text}`);
  };
  const checks = [...callers].flatMap(([caller, clients]) =>
    ROWS.filter(({ allowedCallers: may }) => !may.includes(caller)).flatMap((row) => {
      const { method, http = [], name = method.name } = row;
      return [
        check(name, clients.grpc(row)),
        ...(method.httpPaths.length > 0 ? [check(name, clients.gateway(row))] : []),
        ...http.map((one) => check(`${one[0]} ${one[1]}`, clients.keyApi(one))),
      ];
    }),
  );
  await Promise.all(checks);
  return [...admitted].toSorted();
}

/** Makes responses comparable: removes the fields that differ between any two clusters, and keeps all others. */
import { isDeepStrictEqual } from 'node:util';
import type { JsonObject, JsonValue, Method } from '@quorate/proto';
import type { Outcome } from '../support/grpc-client.js';

/** A response as plain data. */
export interface Answer {
  readonly code: number;
  readonly message: string;
  readonly reply: JsonValue | undefined;
}

/** Response fields whose values differ from cluster to cluster. */
const OWN_FIELDS: ReadonlySet<string> = new Set(['cluster_id', 'member_id', 'raft_term']);
/** Matches the Go gRPC library's error for malformed messages, whose wording differs from ours. */
const MALFORMED = /^grpc: error unmarshalling request: .*$/s;
/**
 * A lease's remaining time is rounded down to whole seconds, so etcd and Quorate may report times that differ by one
 * second.
 */
const TTL_TOLERANCE_SECONDS = 1;

export function answerOf(method: Method<unknown, unknown>, outcome: Outcome<unknown>): Answer {
  const message = outcome.message.replace(MALFORMED, 'grpc: error unmarshalling request: ...');
  const json = outcome.reply === undefined ? undefined : masked(method.response.toJson(outcome.reply));
  return { code: outcome.code, message, reply: json };
}

export function masked(value: JsonValue): JsonValue {
  if (Array.isArray(value)) return value.map(masked);
  if (typeof value !== 'object') return value;
  const kept = Object.entries(value).filter(([name]) => !OWN_FIELDS.has(name));
  return Object.fromEntries(kept.map(([name, field]) => [name, masked(field)]));
}

/** Whether two responses to the gRPC method `name` are equivalent. */
export function isSame(name: string, one: Answer, other: Answer): boolean {
  if (name === 'LeaseTimeToLive') return isDeepStrictEqual(...timeToLivePair(one, other));
  return isDeepStrictEqual(one, other);
}

/**
 * Normalizes two LeaseTimeToLive answers for comparison. Remaining TTLs that differ by one second count as equal. The
 * lease's keys are sorted, because etcd 3.4 returns them unordered.
 */
function timeToLivePair(one: Answer, other: Answer): [Answer, Answer] {
  const first = one.reply as JsonObject | undefined;
  const second = other.reply as JsonObject | undefined;
  if (first === undefined || second === undefined) return [one, other];
  const isNear = Math.abs(Number(first['TTL'] ?? 0) - Number(second['TTL'] ?? 0)) <= TTL_TOLERANCE_SECONDS;
  const ttl = isNear && first['TTL'] !== undefined ? first['TTL'] : undefined;
  return [
    { ...one, reply: sortedKeys(first, ttl) },
    { ...other, reply: sortedKeys(second, ttl) },
  ];
}

function sortedKeys(reply: JsonObject, ttl: JsonValue | undefined): JsonObject {
  const { keys } = reply;
  return {
    ...reply,
    ...(ttl === undefined ? {} : { TTL: ttl }),
    ...(Array.isArray(keys) ? { keys: keys.map(String).toSorted() } : {}),
  };
}

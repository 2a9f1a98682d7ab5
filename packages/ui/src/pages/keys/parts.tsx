/** Small components and functions that the Keys and History pages share. */
import type { VNode } from 'preact';
import { formatNumber } from '../../common/format.js';
import type { Params } from '../../common/route.js';
import { endpoint, session } from '../../common/session.js';
import { shellQuote } from '../../common/text.js';
import type { Written } from '../../common/writes.js';
import { KeyText, type Samples, Status, Time } from '../../kit/index.js';
import type { BytesArgument, JsonBytes } from '../../protocol/common.js';
import type { Authorship, ChangeKind, Scope } from '../../protocol/keys.js';
import { asParam, toArgument } from './bytes.js';

/** One key, or all keys below a prefix. */
export interface KeyOrPrefix {
  readonly prefix: JsonBytes;
  readonly key?: JsonBytes | undefined;
}

export function scopeOf({ prefix, key }: KeyOrPrefix): Scope {
  return key === undefined ? { prefix: toArgument(prefix) } : { keys: [toArgument(key)] };
}

export function writtenOf({ prefix, key }: KeyOrPrefix): Written {
  return key === undefined ? { some: prefix } : { keys: [key] };
}

/** Returns the arguments with which `keys/changes` lists this place. */
export function subjectOf({ prefix, key }: KeyOrPrefix): { prefix: BytesArgument } | { key: BytesArgument } {
  return key === undefined ? { prefix: toArgument(prefix) } : { key: toArgument(key) };
}

export function paramsOf({ prefix, key }: KeyOrPrefix): Params {
  return { ...asParam('prefix', prefix), ...asParam('key', key) };
}

export function KeyOrPrefixName({ place: { prefix, key } }: { readonly place: KeyOrPrefix }): VNode {
  return key === undefined && prefix.base64 === '' ? <>all keys</> : <KeyText value={key ?? prefix} wrap />;
}

export function Author({ user }: Authorship): VNode {
  if (user !== undefined) return <KeyText value={user} />;
  const reason = session.value?.isAuthEnabled
    ? 'This change was not made by a user, or its author is no longer recorded.'
    : 'Authentication is disabled.';
  return (
    <span class="muted" title={reason}>
      not known
    </span>
  );
}

export function ChangeTime({ dateMs }: Authorship): VNode {
  if (dateMs !== undefined) return <Time at={dateMs} />;
  return (
    <span class="muted" title="This member did not record the time of this change. Another member may have.">
      not known
    </span>
  );
}

const KINDS = { created: ['ok', 'Created'], changed: ['accent', 'Changed'], deleted: ['bad', 'Deleted'] } as const;

export function Kind({ kind }: { readonly kind: ChangeKind }): VNode {
  return <Status tone={KINDS[kind][0]}>{KINDS[kind][1]}</Status>;
}

export function atRevision(revision: number): string {
  return `revision ${formatNumber(revision)}`;
}

/** Returns code that reads a key, or that writes `value` to it. */
export function samplesOf(
  key: JsonBytes,
  { value, revision }: { value?: string; revision?: number | undefined } = {},
): Samples {
  const literal = key.text === undefined ? `Buffer.from('${key.base64}', 'base64')` : JSON.stringify(key.text);
  const isPut = value !== undefined;
  const call = isPut
    ? `put(${literal}, ${JSON.stringify(value)})`
    : `get(${literal}${revision ? `, { revision: ${revision} }` : ''})`;
  const body = JSON.stringify({ key: key.base64, value: value && btoa(value), revision });
  const words = isPut ? ['put', key.text, value] : ['get', ...(revision ? [`--rev=${revision}`] : []), '--', key.text];

  return {
    TypeScript: `import { connect } from 'quorate/client';\nconst store = await connect({ endpoints: ['${endpoint()}'] });\nawait store.kv.${call};`,
    curl: `curl ${endpoint()}/v3/kv/${isPut ? 'put' : 'range'} -d ${shellQuote(body)}`,
    // No argument of a program can contain a zero byte.
    ...(key.text?.includes('\0') === false && {
      etcdctl: `etcdctl --endpoints ${endpoint()} ${words.map((word = '') => shellQuote(word)).join(' ')}`,
    }),
  };
}

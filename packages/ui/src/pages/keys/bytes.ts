/**
 * Keys and values on the page. They are bytes, so the page joins and cuts keys as strings with one character per byte.
 */
import { type Params, route } from '../../common/route.js';
import { fromBase64, toBase64 } from '../../common/text.js';
import type { BytesArgument, JsonBytes } from '../../protocol/common.js';

const DECODER = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export function ofText(text: string): JsonBytes {
  return { base64: toBase64(text), text };
}

export function ofBytes(bytes: Uint8Array): JsonBytes {
  const base64 = toBase64(bytes);
  try {
    return { base64, text: DECODER.decode(bytes) };
  } catch {
    return { base64 };
  }
}

export function ofRaw(raw: string): JsonBytes {
  return ofBytes(fromBase64(btoa(raw)));
}

/** Converts bytes to a request argument. Leaves out the text, which would double the request's size. */
export function toArgument({ base64 }: JsonBytes): BytesArgument {
  return { base64 };
}

/** Reads a key from the URL, where a binary key is in base64 under the name `NAME64`. */
export function param(name: string): JsonBytes | undefined {
  const { [name]: text, [`${name}64`]: base64 } = route.value.params;
  if (text !== undefined) return text === '' ? undefined : ofText(text);
  try {
    return base64 ? ofBytes(fromBase64(base64)) : undefined;
  } catch {
    return undefined;
  }
}

export function asParam(name: string, key: JsonBytes | undefined): Params {
  return { [name]: key?.text || undefined, [`${name}64`]: key?.text === undefined ? key?.base64 : undefined };
}

export function numberParam(name: string): number | undefined {
  const text = route.value.params[name] ?? '';
  return /^[1-9]\d{0,15}$/.test(text) ? Number(text) : undefined;
}

export const EMPTY_BYTES: JsonBytes = ofText('');

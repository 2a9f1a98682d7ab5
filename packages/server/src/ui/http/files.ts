/** Serves the page's files, which the build has compressed and put into one module. */
import type { IncomingMessage, ServerResponse } from 'node:http';
import { gunzipSync } from 'node:zlib';

const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; connect-src 'self'; img-src 'self' data:; base-uri 'none'; form-action 'none'";

/** Files that browsers must revalidate. All other files have a content hash in their names. */
const MUTABLE: ReadonlySet<string> = new Set(['index.html', 'licenses.txt']);

export function sendText(outgoing: ServerResponse, status: number, text: string, headers: object = {}): void {
  const fixed = { 'content-type': 'text/plain; charset=utf-8', 'x-content-type-options': 'nosniff' };
  outgoing.writeHead(status, { ...fixed, 'cache-control': 'no-store', ...headers }).end(`${text}\n`);
}

export async function sendFile(
  { method, headers }: IncomingMessage,
  outgoing: ServerResponse,
  name: string,
  frameAncestors: readonly string[],
): Promise<void> {
  const { PAGE_FILES } = await import('@quorate/ui/files');
  const file = Object.hasOwn(PAGE_FILES, name) ? PAGE_FILES[name] : undefined;
  if (file === undefined) return sendText(outgoing, 404, 'file not found');
  if (method !== 'GET' && method !== 'HEAD') {
    return sendText(outgoing, 405, 'method not allowed: use GET', { allow: 'GET, HEAD' });
  }

  const encoding = ['br', 'gzip'].find((one) => accepts(headers['accept-encoding'] ?? '', one));
  const packed = Buffer.from(encoding === 'br' ? file.brotli : file.gzip, 'base64');
  const body = encoding === undefined ? gunzipSync(packed) : packed;

  outgoing.writeHead(200, {
    'cache-control': MUTABLE.has(name) ? 'no-cache' : 'private, max-age=31536000, immutable',
    ...(encoding !== undefined && { 'content-encoding': encoding }),
    'content-length': body.length,
    'content-security-policy': `${POLICY}; frame-ancestors ${frameAncestors.join(' ') || "'none'"}`,
    'content-type': file.type,
    'referrer-policy': 'same-origin',
    vary: 'accept-encoding',
    'x-content-type-options': 'nosniff',
  });
  outgoing.end(method === 'HEAD' ? undefined : body);
}

function accepts(header: string, encoding: string): boolean {
  return header.split(',').some((part) => {
    const [name = '', weight = ''] = part.split(';');
    return name.trim().toLowerCase() === encoding && !/^\s*q=0(?:\.0*)?\s*$/.test(weight);
  });
}

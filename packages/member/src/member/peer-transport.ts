/** The connections between members: plain or over TLS, with or without a join token. */

import type { Tracer } from '@quorate/io';
import type { TlsCredentials } from '@quorate/io/tls';
import { invalid } from '@quorate/store/common';
import { JoinToken, PeerSchemes, plainTransport, type Transport } from '@quorate/transport/tcp';
import type { MemberSettings } from './arguments/options.js';

export interface PeerTransport {
  readonly transport: Transport;
  /** Stops watching the TLS files for changes, and stops checking for expiring certificates. */
  readonly close: () => void;
}

/**
 * Creates the transport for peer connections. If a TLS file is unusable, rejects with a StoreError that names the
 * file.
 */
export async function peerTransport(settings: MemberSettings, trace: Tracer): Promise<PeerTransport> {
  const { tls: options } = settings;
  const token = joinTokenOf(settings, trace);
  if (options === undefined) return { transport: { ...plainTransport, token }, close: () => {} };

  // Imported lazily, because loading node:tls takes several milliseconds.
  const { TlsTransport } = await import('@quorate/transport/tls');
  const { TlsCredentials, watchExpiry } = await import('@quorate/io/tls');
  let credentials: TlsCredentials;
  try {
    credentials = await TlsCredentials.load(options);
  } catch (error) {
    throw invalid(`tls: ${(error as Error).message}`, error);
  }

  const stopListening = credentials.listen({
    changed: () => trace.event('certificates-changed', { expireAt: new Date(credentials.expiry.atMs).toISOString() }),
    refused: ({ message: reason }) => trace.event('certificates-refused', { reason }),
  });
  const stopWarning = watchExpiry(credentials, (expiry) => trace.event('certificate-expires', { ...expiry }));
  for (const reason of credentials.keyUsageProblems('serverAuth', 'clientAuth')) {
    trace.event('certificate-unfit', { reason });
  }

  const transport = new TlsTransport(
    credentials,
    {
      refused: (remote, reason) => trace.event('tls-refused', { remote, reason }),
      failed: (address, reason) => trace.event('tls-failed', { address, reason }),
    },
    token,
    settings.peer?.isLikeEtcd === true ? new PeerSchemes(settings.cluster?.members ?? []) : undefined,
  );

  const close = (): void => {
    stopListening();
    stopWarning();
    transport.close();
    credentials.close();
  };
  return { transport, close };
}

function joinTokenOf({ peer }: MemberSettings, trace: Tracer): JoinToken | undefined {
  if (peer?.token === undefined) return undefined;
  return new JoinToken({
    token: peer.token,
    isOptional: peer.tokenProof === 'optional',
    onRefused: (remote, reason) => trace.event('join-token-refused', { remote, reason }),
  });
}

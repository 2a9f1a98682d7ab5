/** The remote end of a connection: its address and TLS identity. */
import type { Socket } from 'node:net';
import type { CertificateIdentity } from '@quorate/io/tls';

const NO_CERTIFICATE: CertificateIdentity = { name: undefined, isMember: false };
const tlsIdentities = new WeakMap<Socket, CertificateIdentity>();

export class Peer {
  readonly #socket: Socket;
  /**
   * Common name of the verified client certificate, if any. Set only if certificate authentication is enabled
   * (QUORATE_TLS_CLIENT_CERT_AUTH, --client-cert-auth).
   */
  readonly certificateName: string | undefined;
  /** Whether the client presented a member certificate, one that the peer port would accept. */
  readonly isMember: boolean;

  constructor(socket: Socket) {
    const { name, isMember } = tlsIdentities.get(socket) ?? NO_CERTIFICATE;
    this.#socket = socket;
    this.certificateName = name;
    this.isMember = isMember;
  }

  /** The remote IP address and port, as address:port. */
  get address(): string {
    return `${this.#socket.remoteAddress ?? ''}:${this.#socket.remotePort ?? 0}`;
  }
}

/**
 * Makes Node.js cache the client's address, which a closed socket cannot look up. A slow request often ends after its
 * client has left.
 */
export function cacheRemoteAddress(socket: Socket): void {
  void socket.remoteAddress;
}

/** Gives a socket that stands in for `real` the same identity. */
export function shareCertificate(real: Socket, standIn: Socket): void {
  tlsIdentities.set(standIn, tlsIdentities.get(real) ?? NO_CERTIFICATE);
}

/**
 * Stores the client's identity from the TLS handshake. Every Peer that is later created for this socket reports that
 * identity.
 */
export function keepCertificate(socket: Socket, who: CertificateIdentity): void {
  tlsIdentities.set(socket, who);
}

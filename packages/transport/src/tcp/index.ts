/** The connections between members. */

export { asciiHost } from './ascii-host.js';
export { readDirectly } from './direct-reads.js';
export { FrameParser } from './framing.js';
export { decodeHello, HandshakeReader, type Hello, type Query, type ReplacementRequest } from './handshake.js';
export { JoinToken } from './join-token.js';
export { TCP_LIMITS } from './limits.js';
export { listenAtHost, withFreePort } from './listen.js';
export { type PeerStats, TcpNetwork, type TcpNetworkStats } from './network.js';
export { PeerSchemes } from './peer-schemes.js';
export { QueryListener, QueryRefused, queryPeer } from './query.js';
export { parseAddress, plainTransport, type Transport } from './sockets.js';

/**
 * Servers that only this process can reach, by the path of a socket that does not exist. `quorate --offline` serves its
 * copy this way: a real socket would be open to other users, or stay on disk after a kill.
 */
import type { Socket } from 'node:net';

/** Opens a new connection for one protocol. */
export type InProcessServer = (protocol: 'grpc' | 'http') => Socket;

export const inProcessServers: Map<string, InProcessServer> = new Map();

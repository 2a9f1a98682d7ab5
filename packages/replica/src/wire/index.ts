/** Messages between members and their binary encoding. adapters/tcp/network.ts manages the connections. */
export { copyBytes, decodePeerMessage, type FrameParties, readConfigState } from './decoder.js';
export { encodePeerMessage, PeerEncoder, writeConfigState } from './encoder.js';
export { WireError } from './error.js';
export * from './messages.js';
export { frameReader, readShortString } from './reader.js';
export * from './versions.js';
export { WireWriter } from './writer.js';

/** Chooses a message's channel, so that urgent messages never wait for large ones (see the Network seam). */
import type { Channel } from '../../seams/index.js';
import type { PeerMessage } from '../../wire/index.js';
import { REPLY_REASONS } from './forwards.js';

/** Forwarded requests and replies of at least this size use the append channel, so that they do not delay heartbeats. */
export const FORWARD_BULK_BYTES: number = 16 * 1024;

export function channelOf(message: PeerMessage): Channel {
  if (message.kind === 'raft') return message.message.type === 'append' ? 'append' : 'control';
  if (message.kind === 'snapshot-begin' || message.kind === 'snapshot-chunk') return 'snapshot';
  if (message.kind === 'snapshot-ack') return 'control';
  // A reply with a command's log position must arrive before the entry itself, so send both on the append channel.
  if (message.kind === 'forward-reply' && message.reason === REPLY_REASONS.placed) return 'append';
  return message.body.length < FORWARD_BULK_BYTES ? 'control' : 'append';
}

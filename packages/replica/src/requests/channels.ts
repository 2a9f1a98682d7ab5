/**
 * Chooses the network channel for a message, so that urgent messages never queue behind large ones (see the Network
 * interface).
 */
import type { PeerChannel } from '@quorate/io';
import type { PeerMessage } from '@quorate/transport/wire';
import { REPLY_REASONS } from './forwards.js';

/**
 * Minimum size in bytes of a large forwarded request or reply. Large messages use the append channel, so that they do
 * not delay the heartbeats on the control channel.
 */
export const FORWARD_BULK_BYTES: number = 16 * 1024;

export function channelOf(message: PeerMessage): PeerChannel {
  if (message.kind === 'raft') return message.message.type === 'append' ? 'append' : 'control';
  if (message.kind === 'snapshot-begin' || message.kind === 'snapshot-chunk') return 'snapshot';
  if (message.kind !== 'forward' && message.kind !== 'forward-reply') return 'control';
  // A `placed` reply tells a follower which log entry holds its forwarded command. The reply must arrive before that
  // entry, so send both on the same channel.
  if (message.kind === 'forward-reply' && message.reason === REPLY_REASONS.placed) return 'append';
  return message.body.length < FORWARD_BULK_BYTES ? 'control' : 'append';
}

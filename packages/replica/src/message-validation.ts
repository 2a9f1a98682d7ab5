/** Rejects well-formed messages with impossible contents. The sender is disconnected, and this member keeps running. */
import { decodeConfigChange, type Entry } from '@quorate/raft';
import { checkInvariants } from '@quorate/raft/internal';
import { type SnapshotBegin, WireError, type WireMessage } from '@quorate/transport/wire';

/** Throws a WireError if the message is invalid. */
export function validateRaftMessage(message: WireMessage): void {
  if (message.term === 0) throw new WireError(`invalid term 0 in ${message.type} message`);
  if (message.type !== 'append') return;
  const [first] = message.entries;
  if (first?.term === 0) throw new WireError('invalid term 0 in log entry');
  for (const entry of message.entries) if (entry.type === 'config') validateConfigEntry(entry);
}

/**
 * Throws a WireError for invalid snapshot metadata. Saving such a snapshot would prevent this member from ever starting
 * again.
 */
export function validateSnapshotBegin({ term, metadata }: SnapshotBegin): void {
  if (term === 0 || metadata.term > term) {
    throw new WireError(`snapshot term ${metadata.term} is invalid in a message of term ${term}`);
  }
  try {
    checkInvariants(metadata.config);
  } catch (error) {
    throw new WireError(`snapshot ${metadata.index}: ${error instanceof Error ? error.message : String(error)}`);
  }
}

function validateConfigEntry({ index, data }: Entry): void {
  try {
    decodeConfigChange(data);
  } catch (error) {
    throw new WireError(`entry ${index}: ${error instanceof Error ? error.message : String(error)}`);
  }
}

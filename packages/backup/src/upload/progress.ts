/**
 * The message with which the leader reports the backup's progress to the other members. It travels outside the log, as
 * JSON.
 */

import { hasShape, isInteger, isText, type JsonCheck, type JsonShape, parseWithShape } from '@quorate/replica';
import type { BackupStatus } from '../common/options.js';
import type { UploadPosition } from '../read/ownership.js';

/** Counts since the member's start. */
export interface UploadCounts {
  uploads: number;
  uploadedBytes: number;
  errors: number;
  gaps: number;
}

/** The state of the backup, as the member that uploads knows it. */
export interface UploadProgress extends Omit<BackupStatus, keyof UploadCounts | 'url' | 'isInBucket' | 'pendingMs'> {
  /** The entries up to this index are no longer needed for an upload. */
  readonly logIndex: number;
  /**
   * All writes up to this index are backed up. It may exceed `uploadedIndex`, because lease renewals and timestamps do
   * not count as writes.
   */
  readonly settledIndex: number;
}

type WarningTopic =
  | 'gap'
  | 'damage'
  | 'parent-damage'
  | 'rehearsal'
  | 'key'
  | 'parent-key'
  | 'destination'
  | 'conflict'
  | 'parent-conflict'
  | 'choice'
  | 'neighbours'
  | 'retention'
  | 'old-timelines'
  | 'clock';

type StatusTimeField = 'lastUploadMs' | 'lastFullMs' | 'earliestMs' | 'verifiedMs';

/** The backup's status, which the leader's jobs update. It starts from the previous leader's last progress message. */
export class StatusReport {
  uploadedIndex: number;
  /** The writer id of the file that reaches `uploadedIndex`, if that is known. */
  writer: string | undefined;
  dates: Partial<Record<StatusTimeField, number | undefined>>;
  readonly #warnings = new Map<WarningTopic, string>();

  constructor(known: UploadProgress | undefined) {
    const { lastUploadMs, lastFullMs, earliestMs, verifiedMs, uploadedIndex = 0, writer } = known ?? {};
    this.uploadedIndex = uploadedIndex;
    this.writer = writer;
    this.dates = { lastUploadMs, lastFullMs, earliestMs, verifiedMs };
  }

  /** Replaces or ends the warning about a subject. */
  warn(topic: WarningTopic, text: string | undefined): void {
    if (text === undefined) this.#warnings.delete(topic);
    else this.#warnings.set(topic, text);
  }

  get warning(): string | undefined {
    return [...this.#warnings.values()].join('; ') || undefined;
  }
}

export interface ProgressMessage extends UploadProgress {
  /** Names the bucket and the prefix. */
  readonly destination: string;
  /** Id of the key that encrypts, if any. */
  readonly keyId?: string | undefined;
  /** The sender's retention period. A follower sends a message only for this field and the next. */
  readonly keepMs?: number | undefined;
  /** The last upload that a follower has saved in its data directory. */
  readonly noted?: UploadPosition | undefined;
}

const STATES: readonly unknown[] = ['starting', 'ok', 'waiting', 'failing', 'refused'];
const isState: JsonCheck = (value) => STATES.includes(value);
const isUpload: JsonCheck = (value) =>
  hasShape<UploadPosition>(value, { timeline: isText, index: isInteger, writer: isText });

const MESSAGE_SHAPE: JsonShape<ProgressMessage> = {
  destination: isText,
  keyId: [isText],
  keepMs: [isInteger],
  noted: [isUpload],
  state: isState,
  problem: [isText],
  warning: [isText],
  timeline: [isText],
  writer: [isText],
  uploadedIndex: isInteger,
  logIndex: isInteger,
  settledIndex: isInteger,
  lastUploadMs: [isInteger],
  lastFullMs: [isInteger],
  earliestMs: [isInteger],
  verifiedMs: [isInteger],
};

/** Returns undefined if the JSON is malformed. */
export function decodeProgress(json: Uint8Array): ProgressMessage | undefined {
  return parseWithShape(json, MESSAGE_SHAPE);
}

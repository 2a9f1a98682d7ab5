/**
 * The frames with which one member asks another for a report on itself (member/reports). They bypass the replica's main
 * loop, so that monitoring a cluster cannot change how it behaves. A frame is a code followed by JSON, which later
 * releases can extend.
 *
 * From version 6 on, the leader reports the progress of its backup in the same way, without being asked
 * (backup/src/upload).
 */
import { REPORT_CODES } from './codes.js';

export type ReportFrameKind = keyof typeof REPORT_CODES;

export function encodeReportFrame(kind: ReportFrameKind, content: object): readonly Uint8Array[] {
  return [Uint8Array.of(REPORT_CODES[kind]), new TextEncoder().encode(JSON.stringify(content))];
}

/** Returns undefined for every other frame. */
export function reportFrameKind(frame: Uint8Array): ReportFrameKind | undefined {
  const code = frame[0];
  if (code === REPORT_CODES['report-request']) return 'report-request';
  if (code === REPORT_CODES['backup-progress']) return 'backup-progress';
  return code === REPORT_CODES.report ? 'report' : undefined;
}

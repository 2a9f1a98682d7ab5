/** The text with which queues and schedules store an error. */

const ERROR_CHARS_MAX = 500;

export function messageOf(error: unknown): string {
  try {
    return String(error instanceof Error ? error.message : error).slice(0, ERROR_CHARS_MAX);
  } catch {
    return 'the handler threw a value that has no text';
  }
}

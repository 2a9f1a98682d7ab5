/** Formats the error text that queues and schedules store for a failed job or run. */

const ERROR_CHARS_MAX = 500;
/** Maximum number of errors in one text. Causes can form a cycle. */
const ERRORS_MAX = 8;

/** Returns an error's message, followed by its causes. */
export function messageWithCauses(error: unknown): string {
  const errors = [error];
  const texts: string[] = [];
  for (const each of errors) {
    const { text, causes } = textAndCausesOf(each);
    // Many errors repeat the message of their cause.
    if (text !== '' && !texts.some((earlier) => earlier.includes(text))) texts.push(text);
    for (const cause of causes) if (errors.length < ERRORS_MAX && !errors.includes(cause)) errors.push(cause);
  }
  return joinTruncated(texts, '; caused by ');
}

function textAndCausesOf(error: unknown): { readonly text: string; readonly causes: readonly unknown[] } {
  try {
    if (typeof error !== 'object' || error === null) return { text: String(error), causes: [] };
    const { cause, errors } = error as Partial<AggregateError>;
    const causes = [cause, ...(Array.isArray(errors) ? errors.slice(0, ERRORS_MAX) : [])];
    return { text: ownTextOf(error), causes: causes.filter((each) => each !== undefined && each !== null) };
  } catch {
    return { text: 'the handler threw a value that has no text', causes: [] };
  }
}

function ownTextOf(error: { readonly name?: unknown; readonly message?: unknown; toString(): string }): string {
  const { name, message } = error;
  if (message === '' && typeof name === 'string') return name;
  if (typeof message === 'string') return message;
  const text = error.toString();
  return text === '[object Object]' ? JSON.stringify(error) : text;
}

/** Joins texts within the limit. The longest are cut, so that a long message does not push its cause out. */
function joinTruncated(texts: readonly string[], separator: string): string {
  let charsLeft = ERROR_CHARS_MAX - separator.length * (texts.length - 1);
  let share = charsLeft;
  for (const [index, length] of texts
    .map((text) => text.length)
    .toSorted((one, other) => one - other)
    .entries()) {
    share = Math.floor(charsLeft / (texts.length - index));
    if (length > share) break;
    charsLeft -= length;
  }
  return texts.map((text) => text.slice(0, share)).join(separator);
}

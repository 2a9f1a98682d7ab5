/** Formats the error text that queues and schedules store for a failed job or run. */

const ERROR_CHARS_MAX = 500;
export const STACK_BYTES_MAX = 2_000;
/** Maximum characters of a message within a stack trace. A longer message would push the frames out. */
const STACK_MESSAGE_CHARS_MAX = 200;
/** Maximum number of errors in one text. Causes can form a cycle. */
const ERRORS_MAX = 8;

interface ErrorParts {
  readonly text: string;
  readonly stack?: unknown;
  readonly causes: readonly unknown[];
}

/** Returns an error's message, followed by its causes. */
export function messageWithCauses(error: unknown): string {
  const texts: string[] = [];
  for (const { text } of chainOf(error)) {
    // Many errors repeat the message of their cause.
    if (text !== '' && !texts.some((earlier) => earlier.includes(text))) texts.push(text);
  }
  return joinTruncated(texts, '; caused by ', ERROR_CHARS_MAX);
}

/** Returns the stack traces of an error and its causes, or undefined if they have none. */
export function stackWithCauses(error: unknown): string | undefined {
  const stacks = [...chainOf(error)].flatMap(({ text, stack }) =>
    typeof stack === 'string' ? stack.replace(text, () => text.slice(0, STACK_MESSAGE_CHARS_MAX)) : [],
  );
  const joined = joinTruncated(stacks, '\ncaused by ', STACK_BYTES_MAX);
  const { read } = new TextEncoder().encodeInto(joined, new Uint8Array(STACK_BYTES_MAX));
  return joined.slice(0, read) || undefined;
}

function* chainOf(error: unknown): Generator<ErrorParts> {
  const errors = [error];
  for (const each of errors) {
    const parts = partsOf(each);
    yield parts;
    for (const cause of parts.causes) if (errors.length < ERRORS_MAX && !errors.includes(cause)) errors.push(cause);
  }
}

function partsOf(error: unknown): ErrorParts {
  try {
    if (typeof error !== 'object' || error === null) return { text: String(error), causes: [] };
    const { cause, errors, stack } = error as Partial<AggregateError>;
    const causes = [cause, ...(Array.isArray(errors) ? errors.slice(0, ERRORS_MAX) : [])];
    return { text: ownTextOf(error), stack, causes: causes.filter((each) => each !== undefined && each !== null) };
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
function joinTruncated(texts: readonly string[], separator: string, charsMax: number): string {
  let charsLeft = charsMax - separator.length * (texts.length - 1);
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

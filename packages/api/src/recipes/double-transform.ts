/**
 * Detects fields that update() would transform twice.
 *
 * Example: a schema converts a stored field from seconds to milliseconds. The update callback receives milliseconds but
 * must return seconds. If the callback copies the field unchanged, every update converts the field again.
 */

export type Path = readonly string[];

/**
 * Returns the path of a field that the schema would transform twice, or undefined if there is none. This happens when
 * an update copies an already transformed field from the old value into the new JSON. `output` is the
 * schema's output for `input`, the parsed JSON.
 */
export async function findDoubleTransform(
  old: unknown,
  input: unknown,
  output: unknown,
  parse: (input: unknown) => Promise<unknown>,
): Promise<Path | undefined> {
  const suspects = [...copiedAndChanged(old, input, output, [])];
  if (suspects.length === 0) return undefined;

  try {
    // The schema changed each suspect field. Report a suspect only if both conditions hold:
    // - A second parse of the input (`again`) gives the field the same value as in `output`. This rules out randomly
    //   generated values.
    // - A parse of the output (`further`) changes the field once more. This rules out transforms that are safe to
    //   repeat, such as trimming.
    const [again, further] = [await parse(input), await parse(JSON.parse(JSON.stringify(output)))];
    return suspects.find(
      (path) => valueAt(again, path) === valueAt(output, path) && valueAt(further, path) !== valueAt(output, path),
    );
  } catch {
    // The schema rejects its own output as input, so there is nothing to report. Ordinary validation already catches a
    // field that is copied from the output.
    return undefined;
  }
}

function* copiedAndChanged(old: unknown, input: unknown, output: unknown, path: Path): Generator<Path> {
  if (typeof input !== 'object' || input === null) {
    if (input === old && input !== output) yield path;
    return;
  }
  for (const [name, field] of Object.entries(input)) {
    const read = fieldOf(output, name);
    if (field !== read) yield* copiedAndChanged(fieldOf(old, name), field, read, [...path, name]);
  }
}

export function valueAt(value: unknown, path: Path): unknown {
  return path.reduce(fieldOf, value);
}

function fieldOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, name) : undefined;
}

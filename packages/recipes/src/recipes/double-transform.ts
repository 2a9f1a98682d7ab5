/**
 * Detects a mistake in update(). The callback gets a schema's output and must return its input. If it copies a field that the schema
 * transforms, such as seconds to milliseconds, the field would grow with every update.
 */

type Path = readonly string[];

/** Returns the path of a field that `json` has copied from `old`, and that changes with each pass through the schema. */
export async function transformedTwice(
  old: unknown,
  json: string,
  parse: (json: string) => Promise<unknown>,
): Promise<Path | undefined> {
  const output = await parse(json);
  const suspects = [...copiedAndChanged(old, JSON.parse(json), output, [])];
  if (suspects.length === 0) return undefined;
  try {
    // Random fields differ between two parses of one text. Derived and normalized fields are stable after one pass.
    const [again, further] = [await parse(json), await parse(JSON.stringify(output))];
    return suspects.find((path) => at(again, path) === at(output, path) && at(further, path) !== at(output, path));
  } catch {
    // The output is no valid input, so the schema itself refuses a copy.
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

function at(value: unknown, path: Path): unknown {
  return path.reduce(fieldOf, value);
}

function fieldOf(value: unknown, name: string): unknown {
  return typeof value === 'object' && value !== null ? Reflect.get(value, name) : undefined;
}

/** Maps the path of each generated file to its source text. */
import { fileURLToPath } from 'node:url';
import { writeMessages } from './messages.js';
import { readSchema } from './schema.js';
import { writeServices } from './services.js';
import { writeTables } from './tables.js';

const HEADER = `/** Generated from api/*.proto by generator/main.ts: do not edit. */
/* oxlint-disable */
// biome-ignore-all format: generated
// biome-ignore-all assist: generated
`;

export function generatedFiles(): ReadonlyMap<string, string> {
  const schema = readSchema();
  const texts = {
    'common/tables.generated.ts': writeTables(schema),
    'messages/messages.generated.ts': writeMessages(schema),
    'messages/services.generated.ts': writeServices(schema),
  };
  return new Map(
    Object.entries(texts).map(([file, text]) => [
      fileURLToPath(new URL(`../../src/${file}`, import.meta.url)),
      HEADER + text,
    ]),
  );
}

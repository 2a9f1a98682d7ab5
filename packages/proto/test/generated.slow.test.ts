/** The generated codecs merge messages as protobuf requires. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { isDeepStrictEqual } from 'node:util';
import * as fc from 'fast-check';
import { type MessageDescriptor, propertyName } from '../src/common/descriptor.js';
import { CODECS, type Codec } from '../src/index.js';
import { MESSAGE_NAMES, MESSAGE_TABLE, message } from './arbitrary.js';

type AnyMessage = Record<string, unknown>;

/** Returns the result of reading `later` into `earlier`. */
function merged(name: string, earlier: AnyMessage, later: AnyMessage): AnyMessage {
  const fields = Object.entries(MESSAGE_TABLE[name] as MessageDescriptor);
  const zero = CODECS.get(name)?.create() as AnyMessage;
  const setOneofs = fields.filter(([field]) => later[propertyName(field)] !== undefined).map(([, { oneof }]) => oneof);
  return Object.fromEntries(
    fields.map(([field, { type, repeated, oneof }]) => {
      const property = propertyName(field);
      const [before, after] = [earlier[property], later[property]];
      if (repeated === true) return [property, [...(before as unknown[]), ...(after as unknown[])]];
      if (after === undefined) return [property, oneof !== undefined && setOneofs.includes(oneof) ? undefined : before];
      if (type in MESSAGE_TABLE) {
        return [property, before === undefined ? after : merged(type, before as AnyMessage, after as AnyMessage)];
      }
      const isSent = oneof !== undefined || !isDeepStrictEqual(after, zero[property]);
      return [property, isSent ? after : before];
    }),
  );
}

test('two concatenated messages decode as one message with merged fields', () => {
  for (const name of MESSAGE_NAMES) {
    const codec = CODECS.get(name) as Codec<AnyMessage>;
    fc.assert(
      fc.property(message(name), message(name), (one, other) => {
        const [earlier, later] = [codec.encode(one), codec.encode(other)];
        const expected = merged(name, codec.decode(earlier), codec.decode(later));
        assert.deepEqual(codec.decode(Uint8Array.of(...earlier, ...later)), expected);
      }),
      { numRuns: 40 },
    );
  }
});

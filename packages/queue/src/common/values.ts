/** The values that a queue's reads return. */
import type { SchemaCodec } from '@quorate/recipes/codecs/codecs';
import { isTwoWay } from '@quorate/recipes/codecs/schema';
import { octets } from '@quorate/store/common/octets';

type Codec = SchemaCodec<unknown, unknown> | undefined;

/** Whether reads decode their values. A write through twoWay() encodes, so it must not be given the stored form. */
export function decodesReads(codec: Codec): codec is NonNullable<Codec> {
  return codec !== undefined && isTwoWay(codec.schema);
}

/** Decodes the value of a job or a repeat. A value that the schema refuses is returned as it is stored. */
export async function decoded<Read extends { readonly value: unknown } | undefined>(
  codec: Codec,
  read: Read,
): Promise<Read> {
  if (!decodesReads(codec) || read?.value === undefined) return read;
  return { ...read, value: await codec.decode(octets(JSON.stringify(read.value))).catch(() => read.value) };
}

export async function* allDecoded<Read extends { readonly value: unknown }>(
  codec: Codec,
  reads: AsyncIterable<Read>,
): AsyncGenerator<Read, void, undefined> {
  for await (const read of reads) yield await decoded(codec, read);
}

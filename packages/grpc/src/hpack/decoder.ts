/**
 * Decodes header blocks (RFC 7541).
 *
 * If a block exceeds `listBytesMax`, the remaining fields are dropped. They are still decoded, so that the dynamic
 * table stays in sync with the client's table.
 */
import { ConnectionError, ErrorCode } from '../common/protocol.js';
import { decodedBytesMax, decodeHuffman } from './huffman.js';
import { STATIC_ENTRIES, STATIC_NAMES, STATIC_VALUES } from './static-table.js';

/** Per-entry overhead that counts towards the table size (RFC 7541 4.1). */
export const ENTRY_OVERHEAD_BYTES = 32;
/** The default of SETTINGS_HEADER_TABLE_SIZE (RFC 9113 6.5.2), which the server never changes. */
export const TABLE_BYTES_DEFAULT = 4096;

/** All decoders share this buffer for decoding strings, because each string is copied out of it at once. */
const SCRATCH = Buffer.allocUnsafeSlow(8192);
const NO_BYTES = Buffer.alloc(0);
/** Bytes of heap that a string takes besides its text. */
export const STRING_BYTES = 24;

/** Limit on decoded integers. It is larger than any valid length, index or size. */
const INTEGER_MAX = 0xfffffff;

/**
 * HPACK's dynamic table, stored as a ring buffer. `#added` counts all insertions, so the newest entry is number
 * `#added - 1`.
 */
class DynamicTable {
  count = 0;
  bytes = 0;
  bytesMax: number;
  #added = 0;
  readonly #mask: number;
  readonly #names: string[];
  readonly #values: string[];

  constructor(bytesMax: number) {
    this.bytesMax = bytesMax;
    const capacity = 2 ** Math.ceil(Math.log2(bytesMax / ENTRY_OVERHEAD_BYTES));
    this.#mask = capacity - 1;
    this.#names = Array.from({ length: capacity }, () => '');
    this.#values = Array.from({ length: capacity }, () => '');
  }

  /** Returns an entry's name. Index 0 is the newest entry. */
  name(index: number): string {
    return this.#names[(this.#added - 1 - index) & this.#mask] as string;
  }

  value(index: number): string {
    return this.#values[(this.#added - 1 - index) & this.#mask] as string;
  }

  /** Adds an entry. An entry larger than the table empties the table, which is not an error (RFC 7541 4.4). */
  add(name: string, value: string): void {
    const size = name.length + value.length + ENTRY_OVERHEAD_BYTES;
    this.#shrink(this.bytesMax - size);
    if (size > this.bytesMax) return;
    const slot = this.#added & this.#mask;
    this.#names[slot] = name;
    this.#values[slot] = value;
    this.#added += 1;
    this.count += 1;
    this.bytes += size;
  }

  resize(bytesMax: number): void {
    this.bytesMax = bytesMax;
    this.#shrink(bytesMax);
  }

  #shrink(bytes: number): void {
    while (this.count > 0 && this.bytes > bytes) {
      const oldest = this.count - 1;
      this.bytes -= this.name(oldest).length + this.value(oldest).length + ENTRY_OVERHEAD_BYTES;
      const slot = (this.#added - 1 - oldest) & this.#mask;
      this.#names[slot] = '';
      this.#values[slot] = '';
      this.count -= 1;
    }
  }
}

export class HpackDecoder {
  /**
   * Counts changes to the dynamic table. As long as this number stays the same, identical header blocks decode to
   * identical fields.
   */
  generation = 0;
  /** Decoded size of the last header block in bytes, counted as in RFC 9113 6.5.2. */
  listBytes = 0;
  /** Heap bytes of the literal strings in the last header block. Its other strings are shared with an HPACK table. */
  literalBytes = 0;
  readonly #listBytesMax: number;
  readonly #table = new DynamicTable(TABLE_BYTES_DEFAULT);
  #block: Buffer = NO_BYTES;
  #position = 0;
  #end = 0;
  #fields: string[] = [];
  #hasField = false;

  constructor(listBytesMax: number) {
    this.#listBytesMax = listBytesMax;
  }

  /** Whether the last header block exceeded `listBytesMax`, in which case some of its fields were dropped. */
  get isTooLarge(): boolean {
    return this.listBytes > this.#listBytesMax;
  }

  /**
   * Returns a flat list of alternating names and values, as latin1 strings. Throws a ConnectionError for a malformed
   * block.
   */
  decode(block: Buffer, start: number, end: number): string[] {
    this.#block = block;
    this.#position = start;
    this.#end = end;
    this.#hasField = false;
    this.listBytes = 0;
    this.literalBytes = 0;

    try {
      while (this.#position < end) this.#decodeField(block[this.#position] as number);
      return this.#fields;
    } finally {
      // Drop the references: the decoder lives as long as its connection, whose memory reservation does not cover a
      // header block.
      this.#block = NO_BYTES;
      this.#fields = [];
    }
  }

  #decodeField(first: number): void {
    if ((first & 0x80) !== 0) {
      const index = this.#integer(7);
      return this.#push(this.#nameAt(index), this.#valueAt(index));
    }

    if ((first & 0x40) !== 0) {
      const name = this.#literalName(this.#integer(6));
      const value = this.#string();
      this.#table.add(name, value);
      this.generation += 1;
      return this.#push(name, value);
    }

    if ((first & 0x20) !== 0) return this.#resize(this.#integer(5));
    const name = this.#literalName(this.#integer(4));
    return this.#push(name, this.#string());
  }

  #push(name: string, value: string): void {
    this.#hasField = true;
    this.listBytes += name.length + value.length + ENTRY_OVERHEAD_BYTES;
    if (this.listBytes <= this.#listBytesMax) this.#fields.push(name, value);
  }

  /**
   * Applies a dynamic table size update. Throws if the update comes after a header field or the size is too large (RFC
   * 7541 4.2, 6.3).
   */
  #resize(bytes: number): void {
    if (this.#hasField) throw malformed('table size update after a field');
    if (bytes > TABLE_BYTES_DEFAULT) throw malformed(`table size ${bytes} exceeds ${TABLE_BYTES_DEFAULT}`);
    this.#table.resize(bytes);
    this.generation += 1;
  }

  #literalName(index: number): string {
    return index === 0 ? this.#string() : this.#nameAt(index);
  }

  #nameAt(index: number): string {
    if (index <= STATIC_ENTRIES) {
      if (index === 0) throw malformed('index 0');
      return STATIC_NAMES[index] as string;
    }
    const entry = index - STATIC_ENTRIES - 1;
    if (entry >= this.#table.count) throw malformed(`index ${index} is not in the table`);
    return this.#table.name(entry);
  }

  /** `index` must already have been validated by nameAt(). */
  #valueAt(index: number): string {
    return index <= STATIC_ENTRIES ? (STATIC_VALUES[index] as string) : this.#table.value(index - STATIC_ENTRIES - 1);
  }

  /** Reads an HPACK integer, whose first part is in the low `prefixBits` bits of the current byte (RFC 7541 5.1). */
  #integer(prefixBits: number): number {
    const mask = (1 << prefixBits) - 1;
    let value = (this.#block[this.#position++] as number) & mask;
    if (value < mask) return value;
    let scale = 1;
    for (;;) {
      if (this.#position >= this.#end) throw malformed('integer is truncated');
      const byte = this.#block[this.#position++] as number;
      value += (byte & 0x7f) * scale;
      if (value > INTEGER_MAX || scale > INTEGER_MAX) throw malformed('integer is too large');
      if (byte < 0x80) return value;
      scale *= 128;
    }
  }

  #string(): string {
    if (this.#position >= this.#end) throw malformed('string is missing');
    const isHuffman = ((this.#block[this.#position] as number) & 0x80) !== 0;
    const length = this.#integer(7);
    const start = this.#position;
    if (length > this.#end - start) throw malformed('string is truncated');
    this.#position = start + length;
    const text = isHuffman ? this.#huffmanString(start) : this.#block.toString('latin1', start, this.#position);
    this.literalBytes += STRING_BYTES + text.length;
    return text;
  }

  #huffmanString(start: number): string {
    const needed = decodedBytesMax(this.#position - start);
    const into = needed > SCRATCH.length ? Buffer.allocUnsafe(needed) : SCRATCH;
    return into.toString('latin1', 0, decodeHuffman(this.#block, start, this.#position, into));
  }
}

function malformed(what: string): ConnectionError {
  return new ConnectionError(ErrorCode.compressionError, `malformed header block: ${what}`);
}

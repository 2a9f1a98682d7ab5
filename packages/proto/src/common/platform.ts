/**
 * TextEncoder and TextDecoder exist on every JavaScript platform. Declaring them here avoids depending on DOM or
 * Node.js types.
 */
interface Decoder {
  decode(bytes: Uint8Array): string;
}

interface Encoder {
  encode(text: string): Uint8Array;
  encodeInto(text: string, into: Uint8Array): { read: number; written: number };
}

declare const TextDecoder: new (label: string, options: { fatal: boolean; ignoreBOM: boolean }) => Decoder;
declare const TextEncoder: new () => Encoder;

/**
 * A UTF-8 decoder that throws on invalid input and does not strip a byte order mark. Proto3 requires both behaviours.
 */
export const UTF8_DECODER: Decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });

export const UTF8_ENCODER: Encoder = new TextEncoder();

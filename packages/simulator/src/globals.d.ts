/**
 * Declares the globals available on every JavaScript platform. The simulator must not use platform-specific globals.
 */

declare class TextEncoder {
  encode(text: string): Uint8Array<ArrayBuffer>;
}

declare class TextDecoder {
  constructor(label?: string, options?: { readonly fatal?: boolean });
  decode(bytes: Uint8Array): string;
}

/** Needed only by the type declarations of the client's clock. The simulator never uses an AbortSignal. */
type AbortSignal = unknown;

/** Declares the globals available on every JavaScript platform. The simulator must not use platform-specific globals. */

declare class TextEncoder {
  encode(text: string): Uint8Array<ArrayBuffer>;
}

declare class TextDecoder {
  constructor(label?: string, options?: { readonly fatal?: boolean });
  decode(bytes: Uint8Array): string;
}

/** The declarations of the client's clock name this type. The simulator has no such value. */
type AbortSignal = unknown;

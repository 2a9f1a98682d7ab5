/**
 * Declares globals that every JavaScript runtime has. Platform-independent code is compiled without Node.js and DOM
 * types.
 */

declare class TextEncoder {
  encode(text: string): Uint8Array<ArrayBuffer>;
}

declare class TextDecoder {
  constructor(label?: string, options?: { readonly fatal?: boolean });
  decode(bytes: Uint8Array): string;
}

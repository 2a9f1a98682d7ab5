/** Response to a plaintext request on a TLS-only port. The text matches Go's HTTP server. */
export const HTTPS_ONLY_TEXT = 'Client sent an HTTP request to an HTTPS server.';

/** Whether only this machine can reach a listener at this host:port. */
export function isLoopback(address: string): boolean {
  return /^(?:localhost|\[::1\]|\[?127(?:\.\d{1,3}){3}\]?):\d+$/.test(address);
}

/** Returns a count with its noun, such as `1 key` or `2 keys`. */
export function pluralize(count: number, one: string, many = `${one}s`): string {
  return `${count} ${count === 1 ? one : many}`;
}

/** Formats the id of a member or a cluster for people: in hexadecimal, as in etcd's tools and metrics. */
export function memberIdText(id: number): string {
  return id.toString(16);
}

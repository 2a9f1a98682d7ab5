/** Determines from the peer URLs whether an address must be dialled with TLS. */

type Members = readonly { readonly peerUrls: readonly string[] }[];
type Scheme = 'http' | 'https';

export class PeerSchemes {
  /** The replicated member list, once the member runs. It overrides the initial list, which operators seldom update. */
  currentMembers: () => Members = () => [];
  readonly #initialMembers: Members;

  constructor(initial: Members) {
    this.#initialMembers = initial;
  }

  /** Returns undefined if no known URL has this host:port. */
  at(address: string): Scheme | undefined {
    return schemeIn(this.currentMembers(), address) ?? schemeIn(this.#initialMembers, address);
  }
}

function schemeIn(members: Members, address: string): Scheme | undefined {
  const urls = members.flatMap(({ peerUrls }) => peerUrls).map((url) => url.replace(/\/$/, ''));
  return (['https', 'http'] as const).find((scheme) => urls.includes(`${scheme}://${address}`));
}

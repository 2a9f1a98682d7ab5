/** Determines from the peer URLs whether an address must be dialled with TLS. */

type Members = readonly { readonly peerUrls: readonly string[] }[];
type Scheme = 'http' | 'https';

export class PeerSchemes {
  /** The replicated member list, once the member runs. It overrides the initial list, which operators seldom update. */
  present: () => Members = () => [];
  readonly #initial: Members;

  constructor(initial: Members) {
    this.#initial = initial;
  }

  /** Returns undefined if no known URL has this host:port. */
  at(address: string): Scheme | undefined {
    return schemeIn(this.present(), address) ?? schemeIn(this.#initial, address);
  }
}

function schemeIn(members: Members, address: string): Scheme | undefined {
  const urls = members.flatMap(({ peerUrls }) => peerUrls).map((url) => url.replace(/\/$/, ''));
  return (['https', 'http'] as const).find((scheme) => urls.includes(`${scheme}://${address}`));
}

/** Tracks which release each simulated member runs. A change takes effect at the member's next start. */
import { FIRST_VERSION, VERSIONS, type VersionRange } from '@quorate/transport/wire';

/** The version ranges that three releases support: 0.1.0, the current release and a hypothetical future release. */
const RELEASES = [FIRST_VERSION, VERSIONS, { lowest: VERSIONS.highest, highest: VERSIONS.highest + 1 }] as const;
const CURRENT_RELEASE = 1;
export const NEWEST_RELEASE: number = RELEASES.length - 1;

interface Named {
  readonly name: string;
}

export class Releases {
  readonly #initialRelease: number;
  readonly #oldest: VersionRange;
  readonly #releaseByMember = new Map<string, number>();

  /**
   * If `isUpgraded` is true, members start on the oldest release so that the run can upgrade them. `oldestVersion`
   * replaces 0.1.0 by a later release.
   */
  constructor(isUpgraded: boolean, oldestVersion: number = FIRST_VERSION.highest) {
    this.#oldest = { ...FIRST_VERSION, highest: oldestVersion };
    this.#initialRelease = isUpgraded ? 0 : CURRENT_RELEASE;
  }

  /** Number of the member's release; later releases have higher numbers. */
  of({ name }: Named): number {
    return this.#releaseByMember.get(name) ?? this.#initialRelease;
  }

  versionsOf(member: Named): VersionRange {
    const release = this.of(member);
    return release === 0 ? this.#oldest : (RELEASES[release] as VersionRange);
  }

  change({ name }: Named, release: number): void {
    this.#releaseByMember.set(name, release);
  }
}

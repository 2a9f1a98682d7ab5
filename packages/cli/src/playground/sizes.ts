/** The sizes that a playground's cluster may have. */

/** A sole voter elects itself without messages, so there would be nothing to watch. */
export const MEMBERS_MIN = 2;
/** More members do not fit into the page's ring on a phone. */
export const MEMBERS_MAX = 7;

/**
 * A restored cluster starts at least this far above the backup's highest revision. The lost cluster may have gone on
 * without its bucket, and its revisions are in use as fencing tokens. A billion is more than an hour of writes at the
 * highest rate.
 */
export const REVISION_GAP = 1_000_000_000;

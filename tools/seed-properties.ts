/** Gives property-based tests a fixed default seed, so that a commit passes or fails the same way in every CI run. */
import { configureGlobal } from 'fast-check';

configureGlobal({ seed: 1 });

/** All calls of the page, by name. */
import type { SampleCalls, SessionCalls } from './session.js';

export type Calls = SessionCalls & SampleCalls;

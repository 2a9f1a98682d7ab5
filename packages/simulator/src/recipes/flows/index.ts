/** The checks and programs for parts and repeats, for a test with real processes. */
export { FlowLedger, PREFIX } from './ledger.js';
export { FlowApplication, type FlowEnvironment, workOnFlows } from './programs.js';
